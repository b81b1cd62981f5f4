package sockets

import (
	"context"
	"maps"
	"net/netip"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// maxOpen limits the sockets of a guest, and also its lookups in progress.
const maxOpen = 256

// Set holds the sockets and lookups of a guest. The zero value is empty. Only the guest may use it.
type Set struct {
	sockets map[*Socket]struct{}
	lookups map[*Lookup]context.CancelFunc
}

// Connect begins to connect to HOST:PORT. Other goroutines call notify when the socket has changed.
func (all *Set) Connect(
	ctx context.Context, via *capability.Session, capabilityID, address string, notify func(),
) (*Socket, error) {
	if len(all.sockets) >= maxOpen {
		return nil, classify(capability.Errorf(capability.Exhausted, "%d sockets are open, which is the limit: close some", maxOpen))
	}
	link, err := via.Link(ctx, capabilityID, address)
	if err != nil {
		return nil, classify(err)
	}
	s := all.add(link, notify)
	go s.run(link) // nobody waits for it: like a process, a guest may end before its last bytes are sent
	return s, nil
}

func (all *Set) add(l link, notify func()) *Socket {
	s := &Socket{all: all, link: l, notify: notify, taken: make(chan struct{}, 1), given: make(chan struct{}, 1)}
	if all.sockets == nil {
		all.sockets = map[*Socket]struct{}{}
	}
	all.sockets[s] = struct{}{}
	return s
}

// Lookup is the search for the addresses of a host. Its fields are valid once it is done.
type Lookup struct {
	Addrs []netip.Addr
	Err   error

	done chan struct{}
}

// Done reports whether the lookup has ended.
func (l *Lookup) Done() bool { return wake.Closed(l.done) }

// Found returns a lookup that has ended with some addresses.
func Found(addrs ...netip.Addr) *Lookup {
	l := &Lookup{Addrs: addrs, done: make(chan struct{})}
	close(l.done)
	return l
}

// Lookup begins to look up a host. Another goroutine calls notify when that is done.
func (all *Set) Lookup(ctx context.Context, via *capability.Session, capabilityID, host string, notify func()) *Lookup {
	l := &Lookup{done: make(chan struct{})}
	maps.DeleteFunc(all.lookups, func(l *Lookup, _ context.CancelFunc) bool { return l.Done() })
	if len(all.lookups) >= maxOpen {
		l.Err = classify(capability.Errorf(capability.Exhausted, "%d lookups are in progress, which is the limit", maxOpen))
		close(l.done)
		return l
	}
	if all.lookups == nil {
		all.lookups = map[*Lookup]context.CancelFunc{}
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // a reused guest may take the result later
	all.lookups[l] = cancel
	go func() {
		defer cancel()
		addrs, err := via.Lookup(ctx, capabilityID, host)
		l.Addrs, l.Err = addrs, classify(err)
		close(l.done)
		notify()
	}()
	return l
}

// Close closes all sockets, and ends all lookups.
func (all *Set) Close() {
	for s := range all.sockets {
		s.Close()
	}
	for l, cancel := range all.lookups {
		cancel()
		<-l.done
	}
	all.lookups = nil
}
