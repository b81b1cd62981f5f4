package controlplane

import (
	"context"
	"sync"
)

// turns is a lock for each name.
type turns struct{ held sync.Map }

func (t *turns) take(ctx context.Context, name string) (done func(), _ error) {
	for own := make(chan struct{}); ; {
		other, taken := t.held.LoadOrStore(name, own)
		if !taken {
			return func() { t.held.Delete(name); close(own) }, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
