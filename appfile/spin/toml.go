package spin

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/wasmatrix/wasmatrix/appfile"
)

// node is a value of a TOML file. The library's decoder gives neither places nor the order of keys.
type node struct {
	kind  unstable.Kind // Table for all tables, and Array for all arrays
	key   string        // an item has the key of its array
	text  string
	place appfile.Place // of the key, or of an item
	items []*node       // of an array or a table
	byKey map[string]*node
}

// document is the text of a TOML file.
type document struct {
	name  string
	text  []byte
	lines []int // the offsets at which lines begin
}

// hints explain the usual reasons why a line is not TOML.
var hints = []struct {
	line *regexp.Regexp
	hint string
}{
	{regexp.MustCompile(`=[\s\[]*[“„‘]`), `replace the curly quotes with "`},
	{regexp.MustCompile(`^\s*[\w.-]+\s*:`), `write KEY = "VALUE"`},
	{regexp.MustCompile(`"[^"]*\\[^"]*"`), `a backslash between double quotes is special; use 'single quotes'`},
	{regexp.MustCompile(`^\s*[\w.-]+\s*=\s*[A-Za-z/.]`), "put quotes around text"},
}

// load parses TOML. The error is of the type [appfile.Problems].
func load(name string, text []byte) (*node, error) {
	d := &document{name: name, text: bytes.TrimPrefix(text, []byte("\ufeff")), lines: []int{0}}
	for n, c := range d.text {
		if c == '\n' {
			d.lines = append(d.lines, n+1)
		}
	}
	if !utf8.Valid(d.text) {
		at := d.place(bytes.IndexRune(d.text, utf8.RuneError))
		return nil, appfile.Problems{{Place: at, Message: "this character is not UTF-8; save the file as UTF-8"}}
	}
	if err := toml.Unmarshal(d.text, new(map[string]any)); err != nil { // it also finds repeated keys
		return nil, appfile.Problems{d.explain(err)}
	}
	root := &node{kind: unstable.Table, place: d.place(0)}
	var p unstable.Parser
	p.Reset(d.text)
	for table := root; p.NextExpression(); {
		if e := p.Expression(); e.Kind == unstable.KeyValue {
			d.fill(d.descend(table, e), e.Value())
		} else if table = d.descend(root, e); e.Kind == unstable.ArrayTable {
			item := &node{kind: unstable.Table, key: table.key, place: d.place(int(e.Child().Raw.Offset))}
			table.kind, table.items = unstable.Array, append(table.items, item)
			table = item
		}
	}
	if err := p.Error(); err != nil {
		return nil, appfile.Problems{d.explain(err)}
	}
	return root, nil
}

// descend returns the node that the dotted key of an expression names, and adds missing tables.
func (d *document) descend(n *node, expression *unstable.Node) *node {
	for keys := expression.Key(); keys.Next(); {
		if n.kind == unstable.Array && len(n.items) > 0 {
			n = n.items[len(n.items)-1]
		}
		key := string(keys.Node().Data)
		if n.byKey == nil {
			n.byKey = map[string]*node{}
		}
		if n.byKey[key] == nil {
			n.byKey[key] = &node{kind: unstable.Table, key: key, place: d.place(int(keys.Node().Raw.Offset))}
			n.items = append(n.items, n.byKey[key])
		}
		n = n.byKey[key]
	}
	return n
}

func (d *document) fill(n *node, value *unstable.Node) {
	if value.Kind != unstable.InlineTable {
		n.kind, n.text = value.Kind, string(value.Data)
	}
	for children := value.Children(); children.Next(); {
		child := children.Node()
		if child.Kind == unstable.KeyValue {
			d.fill(d.descend(n, child), child.Value())
			continue
		}
		item := &node{kind: unstable.Table, key: n.key, place: n.place}
		if child.Raw.Length > 0 { // arrays have no range
			item.place = d.place(int(child.Raw.Offset))
		}
		d.fill(item, child)
		n.items = append(n.items, item)
	}
}

// place returns the place of an offset. Columns count bytes, as the library's do.
func (d *document) place(offset int) appfile.Place {
	line, _ := slices.BinarySearch(d.lines, offset+1)
	return appfile.Place{File: d.name, Line: line, Column: offset - d.lines[line-1] + 1}
}

func (d *document) explain(err error) appfile.Problem {
	p := appfile.Problem{Place: d.place(0), Message: "invalid TOML: " + strings.TrimPrefix(err.Error(), "toml: ")}
	e, ok := errors.AsType[*toml.DecodeError](err)
	if !ok {
		return p
	}
	p.Place.Line, p.Place.Column = e.Position()
	line, _, _ := bytes.Cut(d.text[d.lines[min(p.Place.Line, len(d.lines))-1]:], []byte("\n"))
	for _, h := range hints {
		if h.line.Match(line) && !strings.Contains(p.Message, "already") {
			p.Message += "; " + h.hint
			break
		}
	}
	return p
}

// get returns the value of a key in a table, or nil.
func (n *node) get(key string) *node {
	if n == nil {
		return nil
	}
	return n.byKey[key]
}

// is reports whether a value exists and is of a kind.
func (n *node) is(kind unstable.Kind) bool { return n != nil && n.kind == kind }

func describe(kind unstable.Kind) string {
	switch kind {
	case unstable.Table:
		return "a table"
	case unstable.Array:
		return "a list in [ ]"
	case unstable.String:
		return "text in quotes"
	case unstable.Bool:
		return "true or false"
	}
	return "a number or a time"
}
