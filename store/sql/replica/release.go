package replica

import "context"

// Bytes returns the size of all databases in this node's copy.
func (g *Group) Bytes() (sum int64) {
	s := g.Current()
	if s == nil {
		return 0
	}
	s.State.mu.Lock()
	defer s.State.mu.Unlock()
	for _, d := range s.State.stored {
		sum += d.file.State().Size
	}
	return sum
}

// FillHistory gets the parts of the history that only other replicas have.
func (g *Group) FillHistory(ctx context.Context) error {
	if s := g.Current(); s != nil {
		return g.keeper(s).Fill(ctx)
	}
	return g.NotLeader()
}
