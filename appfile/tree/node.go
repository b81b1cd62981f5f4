package tree

import (
	"bytes"
	"slices"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// Node is a value of a file. Its methods accept nil for a key that is missing.
type Node struct {
	Kind  Kind
	Key   string        // an item has the key of its list
	Text  string        // of a single value; a number is spelled as in the file
	Place appfile.Place // of the key, or of an item
	Items []*Node       // of a list or a table, in the order of the file

	byKey map[string]*Node
}

// Kind is the type of a value.
type Kind int

// The kinds of values. Only TOML has times, and only JSON has null.
const (
	Table Kind = iota + 1
	List
	String
	Bool
	Number
	Time
	Null
)

// String describes the kind to users.
func (k Kind) String() string {
	return [...]string{"nothing", "a table", "a list in [ ]", "text in quotes", "true or false", "a number", "a time", "null"}[k]
}

// Get returns the value of a key in a table, or nil.
func (n *Node) Get(key string) *Node {
	if n == nil {
		return nil
	}
	return n.byKey[key]
}

// Set adds a value to a table. It replaces an earlier one with the same key.
func (n *Node) Set(value *Node) {
	if earlier := n.byKey[value.Key]; earlier != nil {
		*earlier = *value
		return
	}
	if n.byKey == nil {
		n.byKey = map[string]*Node{}
	}
	n.byKey[value.Key], n.Items = value, append(n.Items, value)
}

// Is reports whether a value exists and is of a kind.
func (n *Node) Is(kind Kind) bool { return n != nil && n.Kind == kind }

// OneOrMore returns the items of a list, or else the value itself.
func (n *Node) OneOrMore() []*Node {
	switch {
	case n == nil:
		return nil
	case n.Is(List):
		return n.Items
	}
	return []*Node{n}
}

// Words returns the value of a setting as an app file gives it.
func (n *Node) Words(s appfile.Setting, r *appfile.Report) (words []string) {
	switch pairs := s.Kind == appfile.Pairs || s.Kind == appfile.PairLists; {
	case s.Kind == appfile.Single && len(n.Items) > 0:
		r.Reject(n.Place, "%s: must be a single value, not %s", s.Name, n.Kind)
	case pairs && !n.Is(Table):
		r.Reject(n.Place, "%s: must be %s, not %s", s.Name, Table, n.Kind)
	case pairs:
		for _, e := range n.Items {
			for _, item := range e.OneOrMore() {
				if !item.Is(String) {
					r.Reject(item.Place, "%.40s: must be %s, not %s", item.Key, String, item.Kind)
				}
				words = append(words, e.Key+"="+item.Text)
			}
		}
	default:
		for _, item := range n.OneOrMore() {
			word, err := s.Read(item.Text)
			if item.Is(Table) || item.Text == "" {
				r.Reject(item.Place, "%s has no value; set one or remove the line", s.Name)
			} else if err != nil {
				r.Reject(item.Place, "%s %.80q: %s", s.Name, item.Text, err)
			}
			words = append(words, word)
		}
	}
	return words
}

// document is the text of a file.
type document struct {
	name  string
	text  []byte
	lines []int // the offsets at which lines begin
}

func newDocument(name string, text []byte) (*document, error) {
	d := &document{name: name, text: textfile.Decode(text), lines: []int{0}}
	for n, c := range d.text {
		if c == '\n' {
			d.lines = append(d.lines, n+1)
		}
	}
	if !utf8.Valid(d.text) {
		at := d.place(bytes.IndexRune(d.text, utf8.RuneError))
		return nil, appfile.Problems{{Place: at, Message: "this character is not UTF-8; save the file as UTF-8"}}
	}
	return d, nil
}

// place returns the place of an offset. Columns count bytes, as those of the libraries do.
func (d *document) place(offset int) appfile.Place {
	line, _ := slices.BinarySearch(d.lines, offset+1)
	return appfile.Place{File: d.name, Line: line, Column: offset - d.lines[line-1] + 1}
}
