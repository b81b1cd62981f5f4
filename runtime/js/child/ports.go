package child

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// The guests of a process reach each other's servers on localhost. No socket of the host is used.

const (
	// mostPorts limits the ports that the guests of a process can reach of each other.
	mostPorts = 4096
	// longestPort is the length of the longest path of a Unix socket that they can reach, in bytes.
	longestPort = 512
	// mostBacklog is how many connections may wait for a guest, as by default in Node.js.
	mostBacklog = 511
)

// port has the guests that listen on it. They get its connections in turn.
type port struct {
	owners []*member
	shared bool // among the workers of node:cluster
	dialed int
}

// listen takes a port, whether it opens or closes, and whether it may be shared. It reports false
// if another guest has it.
func listen(c *native.Call, s *self) (any, error) {
	name, opens, shared, f := c.Text(0), c.Bool(1), c.Bool(2), s.family
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leavePortLocked(name, s.member)
	switch p := f.ports[name]; {
	case !opens:
	case p != nil && (!p.shared || !shared):
		return false, nil
	case p != nil:
		p.owners = append(p.owners, s.member)
	case len(f.ports) < mostPorts && len(name) <= longestPort:
		f.ports[name] = &port{owners: []*member{s.member}, shared: shared}
	}
	return true, nil
}

func (f *family) leavePortLocked(name string, m *member) {
	p := f.ports[name]
	if p == nil {
		return
	}
	p.owners = slices.DeleteFunc(p.owners, func(owner *member) bool { return owner == m })
	if len(p.owners) == 0 {
		delete(f.ports, name)
	}
}

func hasPort(c *native.Call, s *self) (any, error) {
	name := c.Text(0)
	s.family.mu.Lock()
	defer s.family.mu.Unlock()
	return s.family.ports[name] != nil, nil
}

// dial returns a stream to the server on a port, or nothing if the connection is refused.
func dial(c *native.Call, s *self) (any, error) {
	name, f := c.Text(0), s.family
	if err := s.checkRoom(); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.ports[name]
	if p == nil {
		return nil, nil
	}
	p.dialed++
	owner := p.owners[p.dialed%len(p.owners)]
	if len(owner.backlog) == mostBacklog {
		return nil, nil
	}
	near, far := f.newStreams()
	owner.backlog = append(owner.backlog, arrival{name, far})
	owner.notify()
	return s.open(near), nil
}

// accept returns the ports and streams of the connections that have arrived.
func accept(_ *native.Call, s *self) (any, error) {
	s.family.mu.Lock()
	backlog := s.backlog
	s.backlog = nil
	s.family.mu.Unlock()
	accepted := []any{}
	for _, a := range backlog {
		if s.checkRoom() != nil {
			a.stream.close()
			continue
		}
		accepted = append(accepted, []any{a.port, s.open(a.stream)})
	}
	return accepted, nil
}
