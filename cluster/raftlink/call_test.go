package raftlink

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"
)

func TestCallReturnsTheHandlersResponse(t *testing.T) {
	founding, port := Founding{1, "a"}, listen(t)
	caller, called := gate(t, listen(t), founding), gate(t, port, founding)
	request := bytes.Repeat([]byte("abc"), 1<<20)
	if _, err := caller.Call(t.Context(), port.Addr().String(), time.Minute, request); !errors.Is(err, ErrNoCalls) {
		t.Errorf("a node without a handler answered %v", err)
	}
	called.Handle(func(_ context.Context, request []byte) []byte { return bytes.ToUpper(request) })
	response, err := caller.Call(t.Context(), port.Addr().String(), time.Minute, request)
	if err != nil || !bytes.Equal(response, bytes.ToUpper(request)) {
		t.Errorf("the response has %d bytes: %v", len(response), err)
	}
}

func TestHandlerEndsWithItsCallerOrItsGate(t *testing.T) {
	founding, port := Founding{1, "a"}, listen(t)
	caller, called := gate(t, listen(t), founding), gate(t, port, founding)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, end := range []func(){cancel, func() { _ = called.Close() }} {
		ended := make(chan struct{})
		called.Handle(func(ctx context.Context, _ []byte) []byte {
			defer close(ended)
			go end()
			<-ctx.Done()
			return nil
		})
		if _, err := caller.Call(ctx, port.Addr().String(), time.Minute, nil); err == nil {
			t.Error("the call succeeded")
		}
		<-ended
		ctx = t.Context()
	}
}
