package damage

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// State says what has become of a damaged part.
type State int

const (
	// Found means that the part is damaged, and that the node is getting a new copy.
	Found State = iota
	// Lost means that no other voter has a good copy of the part. The node keeps the damaged one.
	Lost
	// Healed means that the part is good again, or was deleted.
	Healed
)

// Finding describes one damaged part of a copy.
type Finding struct {
	Part  string // for people, such as "database shop"
	Cause string
	State State

	seen uint64 // the list's clock when the part was last damaged
}

// List holds the damaged parts of one copy. The zero value is an empty list.
type List struct {
	// Tell is called when a part changes its state. It must not call the list. nil for nobody.
	Tell func(Finding)

	mu    sync.Mutex // guards the fields below
	parts map[string]Finding
	clock uint64
}

// Found records that a part is damaged. A part that is lost stays lost.
func (l *List) Found(part string, cause error) {
	l.change(part, func(f *Finding) {
		if f.State == Healed {
			f.State, f.Cause = Found, cause.Error()
		}
	})
}

// Lost records that no other voter has a good copy of a damaged part.
func (l *List) Lost(part string) {
	l.change(part, func(f *Finding) {
		if f.State == Found {
			f.State = Lost
		}
	})
}

// Healed records that a part is not damaged. It does nothing if the part wasn't.
func (l *List) Healed(part string) { l.change(part, func(f *Finding) { f.State = Healed }) }

func (l *List) change(part string, edit func(*Finding)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f, known := l.parts[part]
	if !known {
		f = Finding{Part: part, State: Healed}
	}
	before := f.State
	if edit(&f); f.State == before {
		return
	}
	if l.parts == nil {
		l.parts = map[string]Finding{}
	}
	l.clock++
	f.seen = l.clock
	l.parts[part] = f
	if l.Tell != nil {
		l.Tell(f)
	}
}

// Open returns the parts that are damaged now, sorted by name.
func (l *List) Open() []Finding { return l.Watch()() }

// Watch returns a function that lists the parts that have been damaged at any time since this call,
// sorted by name.
func (l *List) Watch() func() []Finding {
	l.mu.Lock()
	defer l.mu.Unlock()
	began := l.clock
	return func() []Finding {
		l.mu.Lock()
		defer l.mu.Unlock()
		all := slices.SortedFunc(maps.Values(l.parts), func(a, b Finding) int { return strings.Compare(a.Part, b.Part) })
		return slices.DeleteFunc(all, func(f Finding) bool { return f.State == Healed && f.seen <= began })
	}
}
