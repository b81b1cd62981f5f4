package logs

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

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
		instance: &pb.Instance{InstanceId: id, Spec: &pb.InstanceSpec{Name: "web"}},
		entry:    &pb.LogEntry{Stream: stream, Line: []byte(text), Seq: 1},
	}
}

func TestSeveralInstancesArePrefixedAndColored(t *testing.T) {
	const a, b = "01930000-0001-7000-8000-000000000001", "01930000-0002-7000-8000-000000000002"
	var out, errs bytes.Buffer
	p := &Printer{stdout: output.Screen{Writer: &out, Width: 80, Color: true, Terminal: true}, stderr: output.Screen{Writer: &errs}}
	show := func(lines ...logLine) {
		for _, l := range lines {
			if err := p.print(l); err != nil {
				t.Fatal(err)
			}
		}
	}
	p.Add(a)
	show(entryOf(a, "stdout", "alone"))
	p.Add(b)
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
	if err := (&Printer{json: true, stdout: output.Screen{Writer: &out}}).print(entryOf("1", "stdout", text)); err != nil {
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
