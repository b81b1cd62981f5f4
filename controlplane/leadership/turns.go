package leadership

import (
	"context"
	"sync"
)

// Turns is a lock for each name.
type Turns struct{ held sync.Map }

// Take waits for the lock of a name, or returns an error when ctx ends. done releases the lock.
func (t *Turns) Take(ctx context.Context, name string) (done func(), _ error) {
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
