package fsnotify

import (
	"sync"
	"syscall"
)

// fdPoller replaces the use of epoll before version 1.6. The watcher waits in Read instead.
type fdPoller struct {
	mu     sync.Mutex
	fd     int
	closed bool
}

func newFdPoller(fd int) (*fdPoller, error) { return &fdPoller{fd: fd}, nil }

func (*fdPoller) wait() (bool, error) { return true, nil }

// wake ends that Read. Only Close calls it.
func (p *fdPoller) wake() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	return syscall.SetNonblock(p.fd, true)
}

func (p *fdPoller) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
}
