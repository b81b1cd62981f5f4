package mesh

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// hasty is a context whose AfterFunc functions never run, because their stop function is called
// right after the context ends.
type hasty struct {
	context.Context

	ended chan struct{}
}

func (h hasty) Done() <-chan struct{} { return h.ended }

func (h hasty) Err() error {
	select {
	case <-h.ended:
		return context.Canceled
	default:
		return nil
	}
}

func (hasty) AfterFunc(func()) (stop func() bool) { return func() bool { return true } }

// A node that stopped at a wrong instant waited for new clients forever.
func TestNodeStopsAcceptingClientsWhenItEnds(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	port, err := rpc.Listen("127.0.0.1:0", nil, log)
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	synctest.Test(t, func(t *testing.T) { // fails if Run never returns
		ctx := hasty{t.Context(), make(chan struct{})}
		go func() {
			synctest.Wait() // until Run waits for clients
			close(ctx.ended)
		}()
		if err := NewClients(&Mesh{log: log}, nil, port.ClientStream("127.0.0.1:1")).Run(ctx, "", 0); err != nil {
			t.Error(err)
		}
	})
}
