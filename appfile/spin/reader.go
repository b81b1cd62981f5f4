package spin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// reader takes values out of a manifest, and notes those of a wrong type. Its methods accept nil
// for a key that is missing.
type reader struct {
	problems
	Options
}

// is reports whether a value exists and is of a kind. It rejects a value of another kind.
func (r *reader) is(n *node, kind unstable.Kind) bool {
	if n != nil && n.kind != kind {
		r.reject(n.place, "%.40s: must be %s, not %s", n.key, describe(kind), describe(n.kind))
	}
	return n.is(kind)
}

// entries returns the values of a table.
func (r *reader) entries(n *node) []*node {
	if !r.is(n, unstable.Table) {
		return nil
	}
	return n.items
}

// table rejects all keys of a table but the known ones.
func (r *reader) table(n *node, known ...string) {
	for _, e := range r.entries(n) {
		if slices.Contains(known, e.key) {
			continue
		}
		advice := "the keys here are " + strings.Join(known, ", ")
		if best := r.Similar(fmt.Sprintf("%.40s", e.key), known); best != "" {
			advice = fmt.Sprintf("did you mean %q?", best)
		}
		r.reject(e.place, "unknown key %.40q; %s", e.key, advice)
	}
}

// need returns the value of a key that a table must have.
func (r *reader) need(n *node, key, example string) *node {
	if n.is(unstable.Table) && n.get(key) == nil {
		r.reject(n.place, "%s is missing; add `%[1]s = %s`", key, example)
	}
	return n.get(key)
}

// unsupported rejects a value unless it is empty.
func (r *reader) unsupported(n *node, what, advice string) {
	if n != nil && (len(n.items) > 0 || n.text != "") {
		r.reject(n.place, "wasmatrix doesn't support %s; %s", what, advice)
	}
}

func (r *reader) text(n *node) Text {
	if !r.is(n, unstable.String) {
		return Text{}
	}
	return Text{n.text, n.place}
}

func (r *reader) boolean(n *node) bool { return r.is(n, unstable.Bool) && n.text == "true" }

func (r *reader) list(n *node) []*node {
	if !r.is(n, unstable.Array) {
		return nil
	}
	return n.items
}

// oneOrMore returns the items of an array, or else the value itself.
func oneOrMore(n *node) []*node {
	switch {
	case n == nil:
		return nil
	case n.is(unstable.Array):
		return n.items
	}
	return []*node{n}
}

func (r *reader) texts(n *node) (all []Text) {
	for _, item := range r.list(n) {
		all = append(all, r.text(item))
	}
	return all
}

func (r *reader) pairs(n *node) (all []Pair) {
	for _, e := range r.entries(n) {
		all = append(all, Pair{e.key, r.text(e)})
	}
	return all
}
