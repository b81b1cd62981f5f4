package capability

import (
	"context"
	"io"
	"time"
)

// HTTPField is a header field.
type HTTPField struct{ Name, Value string }

// HTTPRequest is a request to another host.
type HTTPRequest struct {
	Method string
	URL    string
	Header []HTTPField
	Body   io.Reader // nil for none
	Length int64     // of the body; -1 if unknown
	// Trailers returns the trailers of the body, after Body has returned [io.EOF]. nil for none.
	Trailers func() []HTTPField
	Limits   HTTPLimits
	// Follow makes the provider follow redirects. Otherwise the guest gets them. Guests that rely on
	// this may also rely on the provider's timeout, see httpclient.
	Follow bool
	// Allow is called for the host of the request, of its Host header and of each redirect. It returns
	// an error if the grant doesn't allow the host.
	Allow func(host, port string) (Reach, error)
	// Over is the guest's own connection for the request. nil for those that all guests share.
	Over HTTPConn
}

// HTTPLimits limits how long a request may wait. If the provider's limits are lower, they apply. 0
// means the provider's limit.
type HTTPLimits struct {
	Connect      time.Duration // for a connection
	FirstByte    time.Duration // for the response, once the request has been sent
	BetweenBytes time.Duration // for more of the response's body
	Total        time.Duration // for the whole exchange, including the response's body; 0 for no limit
}

// UsualHTTPLimits are the limits of providers without a timeout, as in Node.js.
var UsualHTTPLimits = HTTPLimits{Connect: 10 * time.Second, FirstByte: 5 * time.Minute, BetweenBytes: 5 * time.Minute}

// HTTPResponse is a response. Reading the body fails if it is incomplete, or longer than the
// provider allows.
type HTTPResponse struct {
	Status int
	Header []HTTPField
	Body   io.ReadCloser
	// Trailers returns the trailers, after Body has returned [io.EOF]. nil for none.
	Trailers func() []HTTPField
	// Certificates are the verified chain in DER, from the server to the root. They are nil without
	// TLS, or if the provider runs on another node. The caller must not change them.
	Certificates [][]byte
}

// HTTP makes requests.
type HTTP interface {
	Do(ctx context.Context, r *HTTPRequest) (*HTTPResponse, error)
}

// AppCaller lets an app of the cluster answer a request.
type AppCaller func(ctx context.Context, app string, r *HTTPRequest) (*HTTPResponse, error)
