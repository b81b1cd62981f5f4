package cluster

import (
	"net"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

const (
	// foreignCallsLast is how long after a call the other cluster still counts as calling. Its nodes
	// dial a missing one at least twice in that time.
	foreignCallsLast = 3 * joinAgainLate
	// foreignHelloLimit is how long a caller may take to show that it is a node.
	foreignHelloLimit = time.Second
)

// foreignCalls records calls by nodes of other clusters. Anybody can fake them.
type foreignCalls struct {
	mu   sync.Mutex // guards the fields below
	host string     // of the first call since the last pause
	last time.Time
}

// NoteForeignCall records that a node of another cluster has called from an address.
func (c *Cluster) NoteForeignCall(addr string) { c.admission.foreign.note(addr) }

func (f *foreignCalls) note(addr string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.last) > foreignCallsLast {
		f.host, _, _ = net.SplitHostPort(addr)
	}
	f.last = time.Now()
}

// ForeignCaller returns the IP address of a node of another cluster while such nodes keep calling,
// and otherwise "". They call if this host was one of theirs.
func (c *Cluster) ForeignCaller() string { return c.admission.foreign.caller() }

// caller returns the host of the first call while calls keep coming, and otherwise "".
func (f *foreignCalls) caller() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.last) > foreignCallsLast {
		return ""
	}
	return f.host
}

// Screen returns a stream for a Raft group that accepts nobody while this node is solitary. Without
// TLS, the leader of another cluster would take it for the voter that this host used to be, and
// overwrite its log.
func (c *Cluster) Screen(stream StreamLayer) StreamLayer { return c.admission.screen(stream) }

// screen implements [Cluster.Screen].
func (a *admission) screen(stream StreamLayer) StreamLayer {
	if a.cfg.Identity != nil {
		return stream
	}
	return screened{stream, a}
}

type screened struct {
	StreamLayer

	admission *admission
}

// Accept waits for the next connection that may be from a node of this cluster.
func (s screened) Accept() (net.Conn, error) {
	for {
		conn, err := s.StreamLayer.Accept()
		if err != nil || !s.admission.solitary() {
			return conn, err
		}
		// A node that has just joined may be known by now.
		if conn.SetReadDeadline(time.Now().Add(foreignHelloLimit)) == nil && raftlink.SendsHello(conn) && s.admission.solitary() {
			s.admission.foreign.note(conn.RemoteAddr().String())
		}
		_ = conn.Close() // nothing was written
	}
}
