package exit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// sameSignal is how long further signals count as the first one. Programs such as timeout send it
// to the command, and then to its whole group.
const sameSignal = 500 * time.Millisecond

// UntilEnded returns a context that ends at the first signal that asks the command to end; [Of]
// returns that signal. The second one ends the process immediately.
func UntilEnded(ctx context.Context, more ...os.Signal) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	signals := make(chan os.Signal, 1)
	for _, s := range append(more, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP) {
		if !signal.Ignored(s) { // as under nohup
			signal.Notify(signals, s)
		}
	}
	released, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case s := <-signals:
			cancel(&Error{Signal: s.(syscall.Signal)}) // all that Notify was called for are
		case <-released:
			return
		}
		select {
		case <-time.After(sameSignal):
			signal.Stop(signals)
		case <-released:
		}
	}()
	return ctx, func() {
		close(released)
		<-ended
		cancel(nil)
		signal.Stop(signals)
	}
}

// Of returns the signal that has ended a context, or nil.
func Of(ctx context.Context) *Error {
	e, _ := errors.AsType[*Error](context.Cause(ctx))
	return e
}

// errSignal is the cause of a graceful shutdown.
var errSignal = errors.New("stopped by a signal")

// UntilSignal returns a context that is canceled by the first SIGTERM or SIGINT. A second signal
// calls exit.
func UntilSignal(ctx context.Context, exit func(code int)) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	ended := make(chan struct{})
	go func() {
		for n := 0; ; n++ {
			select {
			case s := <-signals:
				if n > 0 {
					exit(Failed)
				}
				cancel(fmt.Errorf("%w: %s", errSignal, s))
			case <-ended:
				return
			}
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		close(ended)
		cancel(nil)
	}
}
