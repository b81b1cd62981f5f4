//go:build all

package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// writer writes through all nodes in turn, and remembers what they have acknowledged.
type writer struct {
	stop func()

	mu     sync.Mutex // guards the fields below
	ids    []int
	failed error // the last failure
}

func startWriter(t *testing.T, nodes []*rig.Node, write func(via *rig.Node, id int) error) *writer {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	w := &writer{stop: func() { cancel(); work.Wait() }}
	t.Cleanup(w.stop)
	work.Go(func() {
		for id, tick := 0, time.Tick(200*time.Millisecond); ctx.Err() == nil; id++ {
			err := write(nodes[id%len(nodes)], id)
			w.mu.Lock()
			if err == nil {
				w.ids = append(w.ids, id)
			} else {
				w.failed = err
			}
			w.mu.Unlock()
			<-tick
		}
	})
	return w
}

func (w *writer) acknowledged() []int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.ids)
}

// waitForMore waits for three more writes in a row, which is one through each node.
func (w *writer) waitForMore(t *testing.T, what string) {
	t.Helper()
	before := len(w.acknowledged())
	rig.Wait(t, "writes of "+what, 2*time.Minute, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if n := len(w.ids); n < before+3 || w.ids[n-1]-w.ids[n-3] != 2 {
			return errors.Join(fmt.Errorf("%d have succeeded", n-before), w.failed)
		}
		return nil
	})
}
