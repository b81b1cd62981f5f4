package cli

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/cli/clitest"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestGuestOutputCannotSteerTheTerminal(t *testing.T) {
	for text, want := range clitest.Hostile {
		if got := string(visible([]byte(text), true)); got != want {
			t.Errorf("%q is printed as %q, want %q", text, got, want)
		}
	}
}

func TestGuestOutputKeepsItsColorsOnATerminal(t *testing.T) {
	for text, want := range map[string]string{
		"\x1b[1;31mred\x1b[0m": "\x1b[1;31mred\x1b[0m" + output.Plain,
		"\x1b[mplain":          "\x1b[mplain" + output.Plain,
		"\x1b[38;5;8mgray":     "\x1b[38;5;8mgray" + output.Plain,
		"\x1b[48;2;8;8;8;4mx":  "\x1b[48;2;8;8;8;4mx" + output.Plain,
	} {
		if got := string(visible([]byte(text), true)); got != want {
			t.Errorf("%q is printed as %q, want %q", text, got, want)
		}
		if got := string(visible([]byte(text), false)); strings.Contains(got, "\x1b") || strings.Contains(got, "�") {
			t.Errorf("without colors, %q is printed as %q", text, got)
		}
	}
}

func FuzzVisible(f *testing.F) {
	for text := range clitest.Hostile {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		got := string(visible(text, true))
		for rest := got; rest != ""; {
			at := strings.IndexFunc(rest, func(r rune) bool { return r < ' ' && r != '\t' || r >= 0x7f && r < 0xa0 })
			if at < 0 {
				break
			}
			sequence := styles.FindString(rest[at:])
			if sequence == "" {
				t.Fatalf("%q is printed as %q", text, got)
			}
			rest = rest[at+len(sequence):]
		}
	})
}

func entryOf(id, stream, text string) logLine {
	return logLine{
		&pb.Instance{InstanceId: id, Spec: &pb.InstanceSpec{Name: "web"}},
		&pb.LogEntry{Stream: stream, Line: []byte(text), Seq: 1},
	}
}

func TestSeveralInstancesArePrefixedAndColored(t *testing.T) {
	const a, b = "01930000-0001-7000-8000-000000000001", "01930000-0002-7000-8000-000000000002"
	var out, errs bytes.Buffer
	p := &logPrinter{
		stdout: output.Screen{Writer: &out, Width: 80, Color: true, Terminal: true}, stderr: output.Screen{Writer: &errs},
	}
	show := func(lines ...logLine) {
		for _, l := range lines {
			if err := p.print(l); err != nil {
				t.Fatal(err)
			}
		}
	}
	p.add(a)
	show(entryOf(a, "stdout", "alone"))
	p.add(b)
	show(entryOf(a, "stdout", "\x1b[2J"), entryOf(b, "stdout", "two"))
	show(entryOf(b, "stderr", "\x1b[2J"), entryOf(a, "wasmatrix", "dropped"))
	if got, want := out.String(), "alone\n\x1b[36m01930000-0001 |\x1b[0m �[2J\n\x1b[33m01930000-0002 |\x1b[0m two\n"; got != want {
		t.Errorf("the terminal gets %q, want %q", got, want)
	}
	if got, want := errs.String(), b+" | \x1b[2J\n"+a+" | note: dropped\n"; got != want {
		t.Errorf("the pipe gets %q, want %q", got, want)
	}
}

func TestJSONNamesTheInstanceAndHasNoControlCharacters(t *testing.T) {
	const text = "\x1b[2J \u009b2J \x7f"
	var out bytes.Buffer
	if err := (&logPrinter{json: true, stdout: output.Screen{Writer: &out}}).print(entryOf("1", "stdout", text)); err != nil {
		t.Fatal(err)
	}
	if strings.ContainsAny(out.String(), "\x1b\u009b\x7f") || strings.Count(out.String(), "\n") != 1 {
		t.Errorf("printed %q", out.String())
	}
	var got map[string]any
	if err := json.Unmarshal(out.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	if got["instance_id"] != "1" || got["name"] != "web" || got["line"] != text || got["stream"] != "stdout" {
		t.Errorf("printed %v", got)
	}
}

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
				outputs[n] = append(outputs[n], logLine{&pb.Instance{Restarts: uint32(n)}, entry})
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
