package data

import (
	"io"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// route describes a connection.
type route struct {
	link

	begun  atomic.Bool
	late   atomic.Pointer[time.Time] // when the other side learns that it has broken
	isLine atomic.Bool               // it carries leases or loans, which its first bytes tell
}

func (r *route) awaitLate() {
	if late := r.late.Load(); late != nil {
		<-time.After(time.Until(*late))
	}
}

// forLine ends the hello of a line.
const forLine = 'L'

// linesOf and raftOf name a part of a host's connections, so that it can be cut like a link.
func linesOf(host string) link { return link{host, "lines"} }
func raftOf(host string) link  { return link{host, "raft"} }

// hold delays some bytes in a schedule with loans, and returns those that arrive.
func (n *network) hold(r *route, sender io.Closer, data []byte) []byte {
	<-time.After(n.delay)
	part := raftOf
	if r.isLine.Load() {
		part, data = linesOf, n.onLine(r, sender, data)
	}
	for _, host := range r.link {
		n.await(part(host), nil, nil)
	}
	return data
}

// disturb sometimes stalls or breaks a line. The sender notices a break at once, while the bytes
// and the end arrive late.
func disturb(r *route, sender io.Closer, data []byte) []byte {
	switch luck := rand.IntN(2000); {
	case luck < 2:
		late := time.Now().Add(rand.N(5 * second))
		r.late.Store(&late)
		_ = sender.Close() // never fails
		<-time.After(time.Until(late) / 2)
	case luck < 6:
		<-time.After(rand.N(10 * second))
	case luck < 60:
		<-time.After(rand.N(second))
	}
	return data
}
