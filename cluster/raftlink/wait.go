package raftlink

import (
	"context"
	"reflect"

	"github.com/hashicorp/raft"
)

// Wait waits for a Raft future until ctx ends, or gone is closed because Raft stops. A stopped Raft
// doesn't complete the futures of entries that were committed but not applied. After an error, the
// caller must not use the future any more.
func Wait(ctx context.Context, f raft.Future, gone <-chan struct{}) error {
	done, over := make(chan error, 1), make(chan struct{})
	defer close(over)
	endWith(f, over)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-gone:
		return raft.ErrRaftShutdown
	case <-ctx.Done():
		return ctx.Err()
	}
}

// endWith makes a future's Error return once over is closed. Otherwise its goroutine could wait
// forever. Raft's futures have a field for that, but their types are not exported.
func endWith(f raft.Future, over chan struct{}) {
	if v := reflect.Indirect(reflect.ValueOf(f)); v.Kind() == reflect.Struct {
		if field := v.FieldByName("ShutdownCh"); field.CanSet() {
			field.Set(reflect.ValueOf(over))
		}
	}
}
