package logs

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Printer prints the output of one or several instances. If there are several, each line starts
// with the instance's id.
type Printer struct {
	json, times    bool
	stdout, stderr output.Screen

	mu    sync.Mutex // guards what follows, and keeps lines whole
	ids   []string   // in the order in which they were added, which decides their colors
	width int        // how much of an id tells them apart

	components []string // of an app; their names begin the lines instead of ids
}

// NewPrinter returns a printer that follows the command's --output and --timestamps.
func NewPrinter(c *client.Client) *Printer {
	return &Printer{
		json: c.IO.JSON, times: c.Bool("timestamps"), stdout: output.ScreenOf(c.IO.Out), stderr: output.ScreenOf(c.IO.Err),
	}
}

// Add prepares for the output of one more instance.
func (p *Printer) Add(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if id != "" && !slices.Contains(p.ids, id) {
		p.ids = append(p.ids, id)
		p.width = output.PrefixWidth(p.ids, output.ShortestID)
	}
}

// AddOf is like Add for an instance of an app. app is empty for other instances.
func (p *Printer) AddOf(app string, i *pb.Instance) {
	if app == "" {
		p.Add(i.GetInstanceId())
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if name := componentOf(i); !slices.Contains(p.components, name) {
		p.components, p.width = append(p.components, name), max(p.width, len(name))
	}
}

// AddComponents prepares for the output of an app's components, so that their lines are aligned
// from the start.
func (p *Printer) AddComponents(names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range names {
		p.components, p.width = append(p.components, name), max(p.width, len(name))
	}
}

// Of returns a function that prints the lines of an instance.
func (p *Printer) Of(i *pb.Instance) func(*pb.LogEntry) error {
	return func(e *pb.LogEntry) error { return p.print(logLine{instance: i, entry: e}) }
}

func componentOf(i *pb.Instance) string {
	_, component, _ := strings.Cut(i.GetSpec().GetName(), ".")
	return output.Clean(component)
}

// print prints a line to the stream that the guest wrote it to, or as JSON to stdout.
func (p *Printer) print(l logLine) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.json {
		return output.JSONLine(p.stdout, l.shape())
	}
	out, text := p.stdout, l.entry.GetLine()
	if kind := l.record.GetKind(); kind > logbook.Remark && kind != logbook.Gap {
		text = describe(l.shape())
	} else if l.entry.GetStream() != "stdout" {
		out = p.stderr
	}
	if out.Terminal {
		text = visible(text, out.Color)
	}
	line := []byte(p.prefix(out, l.instance.GetInstanceId()))
	if n := slices.Index(p.components, componentOf(l.instance)); n >= 0 {
		line = []byte(out.Paint(prefixColors[n%len(prefixColors)], fmt.Sprintf("%-*s |", p.width, p.components[n])) + " ")
	}
	if at := l.entry.GetTime().AsTime(); p.times {
		line = append(line, output.Moment(&at)+"  "...)
	}
	if l.entry.GetStream() == "wasmatrix" {
		line = append(line, "note: "...)
	}
	_, err := out.Write(append(append(line, text...), '\n'))
	return err
}

// prefixColors distinguish instances. They exclude red, which is for errors.
var prefixColors = []string{
	"\x1b[36m", "\x1b[33m", "\x1b[32m", "\x1b[35m", "\x1b[34m",
	"\x1b[96m", "\x1b[93m", "\x1b[92m", "\x1b[95m", "\x1b[94m",
}

// prefix returns what a line of an instance starts with. As in tables, only a terminal gets short
// ids.
func (p *Printer) prefix(out output.Screen, id string) string {
	if len(p.ids) < 2 || id == "" {
		return ""
	}
	color := prefixColors[slices.Index(p.ids, id)%len(prefixColors)]
	if out.Width > 0 {
		id = id[:min(p.width, len(id))]
	}
	return out.Paint(color, id+" |") + " "
}

// styles matches an escape sequence that only sets colors and styles. It excludes code 8, which
// hides text.
var styles = regexp.MustCompile(`^\x1b\[(?:` + style + `(?:;` + style + `)*)?m`)

const style = `(?:[34]8;5;\d{1,3}|[34]8;2;\d{1,3};\d{1,3};\d{1,3}|[0-79]|[1-9]\d|10[0-7])`

// visible makes a guest's line safe for a terminal. It replaces control characters other than tab,
// so that no escape sequence remains, except those that set colors where colors are wanted.
func visible(line []byte, color bool) []byte {
	line = bytes.TrimSuffix(line, []byte("\r")) // of a guest that ends its lines with \r\n
	safe, styled := make([]byte, 0, len(line)), false
	for len(line) > 0 {
		if line[0] == '\x1b' {
			if s := styles.Find(line); s != nil {
				if color {
					safe, styled = append(safe, s...), true
				}
				line = line[len(s):]
				continue
			}
		}
		r, n := utf8.DecodeRune(line) // U+FFFD for a byte that is no UTF-8, such as a bare C1 control
		if r != '\t' && unicode.IsControl(r) {
			r = unicode.ReplacementChar
		}
		safe, line = utf8.AppendRune(safe, r), line[n:]
	}
	if styled {
		safe = append(safe, output.Plain...)
	}
	return safe
}
