package capability

import (
	"regexp"
	"strings"
	"time"
)

// TypeHTTP is the type of the providers that implement [HTTP].
const TypeHTTP = "http"

// The permissions of the type http. Those that end in a colon are followed by a name.
const (
	HTTPAsk  = "http:request"
	httpHost = "http:domain:" // restricts http:request to this host
	// HTTPComponent lets a script send requests to a component of its app. The name may end with *.
	HTTPComponent = "http:component:"
	// HTTPApp lets a guest call another app, at NAME.internal. The name may end with *.
	HTTPApp = "http:app:"
)

// ConfigMaxBody is the key of the limit of a request's or response's body.
const ConfigMaxBody = "max_body"

const maxBody = 1 << 40

var _ = register(providerType{
	name: TypeHTTP,
	help: Help{
		Provides: "HTTP",
		Permissions: "http:request for all hosts; add http:domain:HOST to allow only some; " +
			"http:app:NAME for http://NAME.internal/; http:component:NAME for a script's calls to a component of its app",
		Backends: "direct:",
		Settings: "max_body (such as 10MiB)",
	},
	permissions: []permission{
		{name: HTTPAsk},
		{name: httpHost, argument: "HOST", parse: parsedBy(parseHost), restricts: HTTPAsk},
		{name: HTTPComponent, argument: "NAME", parse: parseName},
		{name: HTTPApp, argument: "NAME", parse: parseName},
	},
	backends:       []backend{{name: BackendDirect, placement: OnNodes}},
	defaults:       Settings{},     // without a timeout, requests have [UsualHTTPLimits]
	longestTimeout: 24 * time.Hour, // language models may be silent for many minutes
	settings:       []setting{{key: ConfigMaxBody, read: (*Settings).readMaxBody}},
	operations:     []string{"request"},
})

// Host returns an error unless requests may go to a host and port.
func (r *Right) Host(host, port string) (Reach, error) {
	if err := r.need(HTTPAsk); err != nil {
		return 0, err
	}
	host = canonical(host)
	reach, named := r.reach(httpHost, host, port)
	if r.has(httpHost) && !named {
		return 0, r.lacks(httpHost + clip(host) + " (port " + clip(port) + ")")
	}
	return reach, nil
}

// App returns the name of an app as the grant spells it, or an error unless it may be called.
func (r *Right) App(name string) (string, error) {
	for _, a := range r.arguments(HTTPApp) {
		pattern := a.(namePattern) //nolint:forcetypeassert // see parseName
		if namePattern(strings.ToLower(string(pattern))).matches(strings.ToLower(name)) {
			spelled := strings.TrimSuffix(string(pattern), "*")
			return spelled + name[min(len(spelled), len(name)):], nil
		}
	}
	return "", r.lacks(HTTPApp + clip(name))
}

// internalURL matches the URLs of apps. Other hosts below .internal belong to private networks.
var internalURL = regexp.MustCompile(`^(?i)https?://([\w-]+)\.internal\.?(:80|:443)?([/?#]|$)`)

func (s *Settings) readMaxBody(key, value string) (err error) {
	s.MaxBody, err = readSize(key, value, maxBody)
	return err
}
