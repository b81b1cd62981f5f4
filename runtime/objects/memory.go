package objects

import (
	"runtime"
	"weak"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
)

// messages opens an account for what waits for an object of the program, or for its clients.
func (p *Program) messages(end func(error)) *ram.Account {
	return p.Memory.Open(ram.Use{App: p.App, For: ram.Messages, Heap: true, End: end})
}

// chargeTo charges the socket's unsent frames. If a guest fails before it returns a socket, nobody
// ever takes them. So the account closes when the socket is garbage.
func (s *Accepted) chargeTo(p *Program) {
	socket := weak.Make(s)
	s.memory = p.messages(func(error) {
		if s := socket.Value(); s != nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.abortLocked()
		}
	})
	runtime.AddCleanup(s, (*ram.Account).Close, s.memory)
}

// abortLocked replaces the frames that wait with a close frame.
func (s *Accepted) abortLocked() {
	if s.closed && len(s.queue) == 0 {
		return
	}
	s.dropLocked()
	s.queue = []outgoing{{Frame: CloseFrame(websocket.TryAgainLater, "the client takes its messages too slowly")}}
	s.sendLocked()
}

// cost returns the bytes that count for a frame. A close frame always fits.
func (f Frame) cost() int64 {
	if f.closes() {
		return 0
	}
	return int64(len(f.Data) + frameCost)
}

// idleMemory is about what an idle guest and its database take, in bytes.
const idleMemory = 2 << 20

// Shrink lets the guests that have been idle for longest hibernate, to free about so many bytes.
func (h *Host) Shrink(bytes int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for ; bytes > 0 && h.idle.Len() > 0; bytes -= idleMemory {
		h.idle.Front().Value.(*Guest).dismissLocked()
	}
}
