package child

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// mainPID is the id of the main process, as in a container.
const mainPID = 1

// family is what the main process and all its children have in common.
type family struct {
	shared   *native.Shared
	limit    int          // of the memory, in bytes
	buffers  *ram.Account // of the main process
	attached bool         // its output goes to a user

	mu      sync.Mutex // guards the fields below, and those of the members that say so
	lastPID int
	members map[int]*member  // that run
	ports   map[string]*port // by their number or path
}

// hold counts the bytes of a chunk, and reports whether they are within the limit. The node has
// granted the memory to the call that writes them.
func (f *family) hold(bytes int) bool {
	if f.shared.Held.Add(int64(bytes)) > int64(f.limit) {
		f.shared.Held.Add(int64(-bytes))
		return false
	}
	f.buffers.Add(int64(bytes))
	return true
}

func (f *family) release(bytes int) {
	f.shared.Held.Add(int64(-bytes))
	f.buffers.Give(int64(bytes))
}

// member is the main process or a child, as the others see it.
type member struct {
	family  *family
	pid     int
	guest   *live.Guest
	changed chan struct{}      // has a token after notify
	cancel  context.CancelFunc // nil for the main process
	exit    atomic.Pointer[exit]

	// These are guarded by the family's mu. Signals are bits by their number.
	handled, pending uint64
	killedBy         int
	backlog          []arrival
}

// exit is the Exit of host.ts.
type exit struct {
	Code    int    `json:"code"`
	Signal  int    `json:"signal"`
	Failure string `json:"failure"`
}

// arrival is a connection that a member has not accepted yet.
type arrival struct {
	port   string
	stream *stream
}

// add returns a new member with the next id.
func (f *family) add(guest *live.Guest, cancel context.CancelFunc) *member {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lastPID++
	m := &member{family: f, pid: f.lastPID, guest: guest, changed: make(chan struct{}, 1), cancel: cancel}
	f.members[m.pid] = m
	return m
}

// remove frees the id and the ports of a member. It returns the signal that has ended it, or 0.
func (f *family) remove(m *member) int {
	f.mu.Lock()
	delete(f.members, m.pid)
	for name := range f.ports {
		f.leavePortLocked(name, m)
	}
	backlog, signal := m.backlog, m.killedBy
	m.backlog = nil
	f.mu.Unlock()
	for _, a := range backlog {
		a.stream.close()
	}
	return signal
}

func (m *member) hasEnded() bool { return m.exit.Load() != nil }

// notify tells a member that something for which it waits may have happened.
func (m *member) notify() {
	m.guest.Post(live.Changed, 0)
	wake.Up(m.changed)
}

// The signals, by their numbers in Linux.
const sigabrt, sigkill, sigusr1, sigpipe, lastSignal = 6, 9, 10, 13, 15

// signal reports whether a member exists. A child that has no listener for the signal ends at once,
// even in a loop. The main process decides for itself.
func (f *family) signal(pid, signal int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch m := f.members[pid]; {
	case m == nil:
		return false
	case signal == 0:
	case pid == mainPID || signal != sigkill && m.handled&(1<<signal) != 0:
		m.pending |= 1 << signal
		m.notify()
	case signal != sigusr1 && signal != sigpipe && m.killedBy == 0: // Node.js survives those two
		m.killedBy = signal
		m.cancel()
	}
	return true
}
