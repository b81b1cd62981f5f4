package capability

import (
	"net"
	"slices"
)

// TypeTCP is the type of the providers that implement [TCP].
const TypeTCP = "tcp"

// The permissions of the type tcp. Those that end in a colon are followed by a name.
const (
	tcpConnect = "tcp:connect:"
)

// Server returns an error unless TCP connections may go to a host and port.
func (r *Right) Server(host, port string) (Reach, error) {
	reach, named := r.reach(canonical(host), port)
	if !named {
		return 0, r.lacks(tcpConnect + net.JoinHostPort(clip(host), port))
	}
	return reach, nil
}

// Lookup returns an error unless TCP connections may go to some port of a host. Otherwise, a guest
// could send data to anybody in the names that it looks up.
func (r *Right) Lookup(host string) error {
	if !slices.ContainsFunc(r.hosts, func(p hostPattern) bool { return p.matches(canonical(host), p.port) }) {
		return r.lacks(tcpConnect + clip(host) + ":PORT")
	}
	return nil
}
