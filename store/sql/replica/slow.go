package replica

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// SlowStatement is a statement that has run for a long time.
type SlowStatement struct {
	Text string // its beginning, without its arguments
	Took time.Duration
	At   time.Time
}

const (
	slowAfter = 100 * time.Millisecond
	slowText  = 1000 // bytes
	// The leader remembers slowKept statements of each of slowDatabases.
	slowKept, slowDatabases = 20, 1000
)

func slowStatement(text string, began time.Time, took time.Duration) SlowStatement {
	text = strings.ToValidUTF8(strings.Clone(strings.TrimSpace(text[:min(len(text), slowText)])), "\uFFFD")
	return SlowStatement{Text: text, Took: took, At: began}
}

// ran remembers a statement if it was slow.
func (d *database) ran(text string, began time.Time) {
	if d.holder != nil {
		d.group.tellIfSlow(d.key, text, began)
	} else if took := time.Since(began); took >= slowAfter {
		d.seat.State.slow.add(d.term, d.key, slowStatement(text, began, took))
	}
}

// slowLog holds the latest slow statements of a term.
type slowLog struct {
	mu    sync.Mutex // guards the fields below; a leaf
	term  uint64
	of    map[key][]SlowStatement // newest first; never changed in place
	order []key                   // the database with the newest statement comes last
}

func (l *slowLog) add(term uint64, k key, s SlowStatement) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term < l.term {
		return
	}
	if term > l.term || l.of == nil {
		l.term, l.of, l.order = term, map[key][]SlowStatement{}, nil
	}
	earlier := l.of[k]
	if l.forgetLocked(k); len(l.order) == slowDatabases {
		l.forgetLocked(l.order[0])
	}
	l.of[k], l.order = append([]SlowStatement{s}, earlier[:min(len(earlier), slowKept-1)]...), append(l.order, k)
}

func (l *slowLog) forget(k key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgetLocked(k)
}

func (l *slowLog) forgetLocked(k key) {
	if l.of[k] != nil {
		delete(l.of, k)
		l.order = slices.DeleteFunc(l.order, func(other key) bool { return other == k })
	}
}

// all returns the statements of a term by database.
func (l *slowLog) all(term uint64) map[key][]SlowStatement {
	l.mu.Lock()
	defer l.mu.Unlock()
	if term != l.term {
		return nil
	}
	return maps.Clone(l.of)
}
