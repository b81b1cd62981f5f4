package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// exit ends a command with the exit code of a guest, or by a signal. It is an error, so that
// everything is cleaned up first.
type exit struct {
	code   int
	signal syscall.Signal // 0 if no signal ended the command
}

func (e *exit) Error() string {
	if e.signal != 0 {
		return "ended by the signal " + e.signal.String()
	}
	return fmt.Sprintf("the guest ended with exit code %d", e.code)
}

// end returns the exit code. After a signal it ends the process by that signal, as if it had not
// been caught: a shell ends its loop then.
func (e *exit) end() int {
	if e.signal == 0 {
		if e.code&0xff == 0 { // the system keeps only these bits, and 0 means success
			return exitFailed
		}
		return e.code
	}
	signal.Reset(e.signal)
	if self, err := os.FindProcess(os.Getpid()); err == nil && self.Signal(e.signal) == nil {
		<-time.After(time.Second) // the signal arrives earlier
	}
	return 128 + int(e.signal)
}

// sameSignal is how long further signals count as the first one. Programs such as timeout send it
// to the command, and then to its whole group.
const sameSignal = 500 * time.Millisecond

// untilEnded returns a context that ends at the first signal that asks the command to end; exitOf
// returns that signal. The second one ends the process immediately.
func untilEnded(ctx context.Context, more ...os.Signal) (_ context.Context, release func()) {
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
			cancel(&exit{signal: s.(syscall.Signal)}) // all that Notify was called for are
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

// exitOf returns the signal that has ended a context, or nil.
func exitOf(ctx context.Context) *exit {
	e, _ := errors.AsType[*exit](context.Cause(ctx))
	return e
}

// errSignal is the cause of a graceful shutdown.
var errSignal = errors.New("stopped by a signal")

// untilSignal returns a context that is canceled by the first SIGTERM or SIGINT. A second signal
// calls exit.
func untilSignal(ctx context.Context, exit func(code int)) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	ended := make(chan struct{})
	go func() {
		for n := 0; ; n++ {
			select {
			case s := <-signals:
				if n > 0 {
					exit(exitFailed)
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
