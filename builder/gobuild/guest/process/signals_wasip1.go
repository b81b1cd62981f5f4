package process

import (
	"maps"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/wasmatrix/wasmatrix/sdk/go/wasmprocess"
)

// handler is a channel that wants a signal. A nil channel ignores it.
type handler struct {
	to     chan<- os.Signal
	signal os.Signal
}

var (
	handling sync.Mutex
	handlers = map[handler]bool{}
)

// Signals notes whether a channel wants some signals, or all if there are none. A nil channel
// stands for all channels.
func Signals(c chan<- os.Signal, wanted bool, signals []os.Signal) {
	if len(signals) == 0 {
		for s := syscall.SIGHUP; s <= syscall.SIGSYS; s++ {
			signals = append(slices.Clip(signals), s)
		}
	}
	handling.Lock()
	defer handling.Unlock()
	maps.DeleteFunc(handlers, func(h handler, _ bool) bool {
		return c != nil && h.to == c && !wanted || c == nil && slices.Contains(signals, h.signal)
	})
	for _, s := range signals {
		if wanted {
			handlers[handler{c, s}] = true
		}
	}
}

// Deliver reports whether the program handles or ignores a signal, and sends it to the channels.
func Deliver(signal syscall.Signal) (handled bool) {
	handling.Lock()
	defer handling.Unlock()
	for h := range handlers {
		if h.signal == signal {
			handled = true
			select {
			case h.to <- signal:
			default:
			}
		}
	}
	return handled
}

func terminate() {
	if signal := wasmprocess.StopSignal(); !Deliver(syscall.Signal(signal)) {
		syscall.Exit(128 + signal) // as shells report it
	}
}
