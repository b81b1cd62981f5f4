package replica

import "context"

// Bytes returns how much room a new voter needs for the keys in this node's copy: for the working
// store, and for a snapshot.
func (g *Group) Bytes() int64 {
	if s := g.Current(); s != nil {
		return 2 * s.State.usage().all()
	}
	return 0
}

// FillHistory gets the parts of the history that only other replicas have.
func (g *Group) FillHistory(ctx context.Context) error {
	if s := g.Current(); s != nil {
		return g.keeper(s).Fill(ctx)
	}
	return g.NotLeader()
}
