package capability

import (
	"net"
)

// TypeTCP is the type of the providers that implement [TCP].
const TypeTCP = "tcp"

// The permissions of the type tcp. Those that end in a colon are followed by a name.
const (
	tcpConnect = "tcp:connect:"
)

var _ = register(providerType{
	name: TypeTCP,
	help: Help{
		Provides:    "TCP",
		Permissions: "tcp:connect:HOST:PORT for connections to one host; PORT is a number or *",
		Backends:    "direct:",
	},
	permissions:    []permission{{name: tcpConnect, argument: "HOST:PORT", parse: parsedBy(parseServer)}},
	backends:       []backend{{name: BackendDirect, placement: WithGuest}},
	defaults:       Settings{Timeout: DefaultTimeout},
	longestTimeout: maxTimeout,
	operations:     []string{"lookup", "connect"},
	revoke:         func(s *Session, now *Rights) { s.links.cut(now) },
	follow:         (*Session).adoptLinks,
})

// Server returns an error unless TCP connections may go to a host and port.
func (r *Right) Server(host, port string) (Reach, error) {
	reach, named := r.reach(tcpConnect, canonical(host), port)
	if !named {
		return 0, r.lacks(tcpConnect + net.JoinHostPort(clip(host), port))
	}
	return reach, nil
}

// Lookup returns an error unless TCP connections may go to some port of a host. Otherwise, a guest
// could send data to anybody in the names that it looks up.
func (r *Right) Lookup(host string) error {
	for _, a := range r.arguments(tcpConnect) {
		if p := a.(hostPattern); p.matches(canonical(host), p.port) {
			return nil
		}
	}
	return r.lacks(tcpConnect + clip(host) + ":PORT")
}
