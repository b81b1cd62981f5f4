package lease

import (
	"slices"
	"testing"
	"time"
)

func TestHolderWhoseLineBrokeDuringAWriteIsBarred(t *testing.T) {
	g := &grantor{lasts: time.Second}
	s := Standing{Self: "a", Term: 1, Leads: true, Voters: []string{"a", "b", "c"}}
	getsLease := func(holder string, at time.Duration) bool { return g.answer(g.open(holder, nil, at), s, at).lasts > 0 }
	getsLease("b", time.Second)
	g.beforeStore(Entries{Term: 1, First: 5, LastWrite: 5, Slots: slices.Values([]Slot{1})}, time.Second)
	if g.beforeCommit(5, time.Second) == 0 {
		t.Fatal("the write doesn't wait for the holder")
	}
	if getsLease("b", 3*time.Second) || getsLease("b", 4*time.Second) {
		t.Error("the holder can hold up writes again on a new line")
	}
	if !getsLease("c", 5*time.Second) || !getsLease("b", 13*time.Second) {
		t.Error("another voter is barred, or the holder stays barred")
	}
}
