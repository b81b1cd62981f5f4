package fact

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The headers of requests that guests send within the cluster.
const (
	// CallerHeader has the name of the instance that calls. Only nodes can set it.
	CallerHeader = "Wasmatrix-Caller"
	// CallHeader marks the call of an object or an entrypoint. Only nodes can set it.
	CallHeader = "Wasmatrix-Call"
	// DepthHeader says how many guests wait for a request.
	DepthHeader = "Wasmatrix-Depth"
)

// MaxDepth ends guests that call each other in a circle.
const MaxDepth = 16

// Internal is how users write the host of a route that only apps can call. In a complete spec, the
// name of the app comes before it. No request can have such a host.
const Internal = "@internal"

// IsInternal reports whether only apps can call a route.
func IsInternal(r *pb.HTTPRoute) bool {
	return strings.HasSuffix(r.GetHost(), Internal) || IsInternalName(r.GetHost())
}

// IsInternalName reports whether a host is below .internal, where apps call each other. Any client
// can send such a name in its header Host, so nodes serve no route with it.
func IsInternalName(host string) bool {
	return host == "internal" || strings.HasSuffix(host, ".internal")
}

// URLHost returns the host of a route as it is in URLs.
func URLHost(r *pb.HTTPRoute) string { return strings.Replace(r.GetHost(), "@", ".", 1) }

// Cause is the request for which a guest works. Its calls pass that on.
type Cause struct {
	RequestID string
	Client    string // an address with a port, or ""
	Depth     int    // how many guests wait
}

// CauseOf returns the cause of the guest that answers a request, which may be nil.
func CauseOf(r *http.Request) Cause {
	if r == nil {
		return Cause{}
	}
	c := Cause{RequestID: r.Header.Get(RequestID), Client: r.RemoteAddr}
	if text := r.Header.Get(DepthHeader); text != "" {
		depth, _ := strconv.ParseUint(text, 10, 8) // 0 if it is invalid
		c.Depth = int(depth)
	}
	return c
}

// AddTo is the inverse of [CauseOf].
func (c Cause) AddTo(r *http.Request) {
	if r.RemoteAddr = c.Client; c.RequestID != "" {
		r.Header.Set(RequestID, c.RequestID)
	}
	r.Header.Set(DepthHeader, strconv.Itoa(c.Depth))
}

// Call describes a request of a guest that nodes pass on.
type Call struct {
	// CallerID and Caller are the id and the name of the guest's instance.
	CallerID, Caller string
	// App gets the request, at the route for its path.
	App string
	// Component gets it whatever its path is, if the app has one with that name.
	Component string
	// Envelope is the value of [CallHeader], or "" for a plain request.
	Envelope string
	// Upgrade says that the answer may be a WebSocket.
	Upgrade bool
}

type causeKey struct{}

// WithCause returns a context for calls that have a cause.
func WithCause(ctx context.Context, c Cause) context.Context {
	return context.WithValue(ctx, causeKey{}, c)
}

// CauseIn returns the cause of [WithCause], or none.
func CauseIn(ctx context.Context) Cause {
	c, _ := ctx.Value(causeKey{}).(Cause)
	return c
}
