package child

import "github.com/wasmatrix/wasmatrix/runtime/js/native"

// The guests of a process reach each other's servers on localhost. No socket of the host is used.

const (
	// mostPorts limits the ports that the guests of a process can reach of each other.
	mostPorts = 4096
	// longestPort is the length of the longest path of a Unix socket that they can reach, in bytes.
	longestPort = 512
	// mostBacklog is how many connections may wait for a guest, as by default in Node.js.
	mostBacklog = 511
)

// listen takes a port and whether it opens or closes. It reports false if another guest has it.
func listen(c *native.Call, s *self) (any, error) {
	port, opens, f := c.Text(0), c.Bool(1), s.family
	f.mu.Lock()
	defer f.mu.Unlock()
	switch owner := f.ports[port]; {
	case owner != nil && owner != s.member:
		return false, nil
	case !opens:
		delete(f.ports, port)
	case len(f.ports) < mostPorts && len(port) <= longestPort:
		f.ports[port] = s.member
	}
	return true, nil
}

func hasPort(c *native.Call, s *self) (any, error) {
	port := c.Text(0)
	s.family.mu.Lock()
	defer s.family.mu.Unlock()
	return s.family.ports[port] != nil, nil
}

// dial returns a stream to the server on a port, or nothing if the connection is refused.
func dial(c *native.Call, s *self) (any, error) {
	port, f := c.Text(0), s.family
	if err := s.checkRoom(); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	owner := f.ports[port]
	if owner == nil || len(owner.backlog) == mostBacklog {
		return nil, nil
	}
	near, far := f.newStreams()
	owner.backlog = append(owner.backlog, arrival{port, far})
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
