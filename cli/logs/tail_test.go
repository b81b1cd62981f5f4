package logs

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// --tail 2 showed three lines if the guest wrote one while the command ran.
func TestTailLimitsTheLinesOfEachInstance(t *testing.T) {
	var lines []logLine
	for seq, text := range []string{"a-remark", "a1", "b1", "a2", "a3"} {
		entry := &pb.LogEntry{Seq: uint64(seq), Line: []byte(text)}
		lines = append(lines, logLine{instance: &pb.Instance{InstanceId: text[:1]}, entry: entry})
	}
	for tail, want := range []string{"a-remark a1 b1 a2 a3 ", "a-remark b1 a3 ", "a-remark b1 a2 a3 "} {
		got := ""
		for _, l := range (excerpt{tail: uint32(tail)}).last(lines) {
			got += string(l.entry.GetLine()) + " "
		}
		if got != want {
			t.Errorf("--tail %d shows %q, want %q", tail, got, want)
		}
	}
}
