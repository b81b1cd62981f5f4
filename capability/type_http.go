package capability

// TypeHTTP is the type of the providers that implement [HTTP].
const TypeHTTP = "http"

// The permissions of the type http. Those that end in a colon are followed by a name.
const (
	HTTPAsk  = "http:request"
	httpHost = "http:domain:" // restricts http:request to this host
)

// Host returns an error unless requests may go to a host and port.
func (r *Right) Host(host, port string) (Reach, error) {
	if !r.ask {
		return 0, r.lacks(HTTPAsk)
	}
	host = canonical(host)
	reach, named := r.reach(host, port)
	if r.narrowed && !named {
		return 0, r.lacks(httpHost + clip(host) + " (port " + clip(port) + ")")
	}
	return reach, nil
}
