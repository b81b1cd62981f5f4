package logs

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestMergedOutputsAreOrderedByTimeAndKeepTheirOwnOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		outputs := make([][]logLine, rapid.IntRange(1, 4).Draw(t, "instances"))
		total, steady := 0, true
		for n := range outputs {
			clock := time.Unix(1000, 0)
			for seq := range rapid.IntRange(0, 8).Draw(t, "lines") {
				step := rapid.IntRange(-2, 5).Draw(t, "step") // back where the clock is set
				steady = steady && step >= 0
				clock = clock.Add(time.Duration(step) * time.Second)
				entry := &pb.LogEntry{Seq: uint64(seq + 1), Time: timestamppb.New(clock)}
				outputs[n] = append(outputs[n], logLine{instance: &pb.Instance{Restarts: uint32(n)}, entry: entry})
				total++
			}
		}
		merged := byTime(outputs)
		if len(merged) != total {
			t.Fatalf("%d of %d lines are left", len(merged), total)
		}
		last := make([]uint64, len(outputs))
		for n, l := range merged {
			if seq := l.entry.GetSeq(); seq != last[l.instance.GetRestarts()]+1 {
				t.Fatalf("line %d of instance %d follows line %d", seq, l.instance.GetRestarts(), last[l.instance.GetRestarts()])
			}
			last[l.instance.GetRestarts()]++
			if steady && n > 0 && l.entry.GetTime().AsTime().Before(merged[n-1].entry.GetTime().AsTime()) {
				t.Fatalf("line %d is older than the one before it", n)
			}
		}
	})
}
