package ledger

import "testing"

func TestTermForgetsOnlyCopiesThatHaveEnded(t *testing.T) {
	g := New("me")
	term := g.Lead()
	g.Heard(instance("moved", "b", 2, 1, running), instance("stopped", "a", 1, 1, stopped))
	live, recent := held{"moved", "b", 2}, held{"recent", "a", 1}
	for _, h := range []held{live, {"moved", "a", 1}, {"stopped", "a", 1}, {"expired", "a", 1}} {
		term.held[h], term.cleared[h], term.compiling[h] = struct{}{}, now.Add(-pruneEvery), true
	}
	term.cleared[recent] = now // its permission may be on the way
	term.Judge(Waits{}, now)
	_, rests := term.held[live]
	if !rests || !term.compiling[live] || term.cleared[live].IsZero() || term.cleared[recent].IsZero() ||
		len(term.held)+len(term.cleared)+len(term.compiling) != 4 {
		t.Errorf("held: %v, cleared: %v, compiling: %v", term.held, term.cleared, term.compiling)
	}
}
