package ledger

import (
	"errors"
	"slices"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// ErrUnsure means that an instance must not run twice, and may run where a move would not stop it:
// as a duplicate, or after an order without an answer, whose reservation the move would replace.
var ErrUnsure = errors.New("it must not run twice, and the leader isn't sure yet where it runs")

// Move reserves another node for an instance that runs. It returns no call if there is nothing left
// to move: the instance has ended, moved, or is being stopped.
func (t *Term) Move(id, from string, choose Choose) (*Call, error) {
	g := t.ledger
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.over() {
		return nil, ErrOver
	}
	e := g.entry(id)
	if e.call() != nil || e.stopping() {
		return nil, nil
	}
	now := e.counts()
	if now.GetNodeId() != from || !fact.Live(now.GetStatus()) {
		return nil, nil
	}
	active := func(i *pb.Instance) bool {
		return (runs(i) && !t.rests(i) || starting(i)) && !g.taken(i)
	}
	if fact.StopsOnPartition(now.GetSpec()) && (e.reserved() != nil || slices.ContainsFunc(e.others(), active)) {
		return nil, ErrUnsure
	}
	runs := Now{ledger: g, Except: []string{from}}
	for _, i := range append(slices.Clone(e.duplicates), e.record, e.hidden) {
		runs.Except = append(runs.Except, i.GetNodeId())
	}
	nodes, err := t.chooseFor(now, runs, choose)
	if err != nil {
		return nil, err
	}
	c := e.reserve(t.signed(reservation(id, now.GetSpec(), nodes[0], now.GetGeneration()+1, now), now))
	c.From = now
	g.file(e)
	return c, nil
}

// Starting returns the start of an instance that is in progress, or nil.
func (t *Term) Starting(id string) *Call {
	t.ledger.mu.RLock()
	defer t.ledger.mu.RUnlock()
	if e := t.ledger.entries[id]; e != nil && !t.over() {
		return e.call()
	}
	return nil
}
