package capability

import (
	"context"
	"errors"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/share"
)

// Request makes an HTTP request. Each redirect is checked against the grants at that time. The
// caller must close the response's body.
func (s *Session) Request(ctx context.Context, capabilityID string, r *HTTPRequest) (resp *HTTPResponse, err error) {
	ctx, began, err := s.begin(ctx, TypeHTTP, "request")
	if err != nil {
		return nil, err
	}
	if s.Gate != nil {
		r = new(*r) // the caller keeps its own body
		r.Body = s.Gate.Body(ctx, r.Body)
	}
	resp, err = s.request(ctx, capabilityID, r)
	call := Step{Type: TypeHTTP, Operation: "request", Text: r.Method + " " + r.URL, Took: time.Since(began)}
	if err = s.ended(ctx, call, capabilityID, err); err != nil {
		s.failed(capabilityID, r, err)
		return nil, err
	}
	resp.Body = &observedBody{ReadCloser: resp.Body, session: s, capabilityID: capabilityID, request: r}
	return resp, nil
}

func (s *Session) request(ctx context.Context, capabilityID string, r *HTTPRequest) (*HTTPResponse, error) {
	right, err := s.rights.Load().Of(capabilityID, TypeHTTP)
	if err != nil {
		return nil, err
	}
	m := internalURL.FindStringSubmatch(r.URL)
	if m == nil || s.CallApp == nil {
		return s.requestOutside(ctx, right, r)
	}
	app, lacking := right.App(m[1])
	if lacking == nil {
		return s.CallApp(ctx, app, r)
	}
	resp, err := s.requestOutside(ctx, right, r)
	if e := FromError(err); e != nil {
		explained := *e
		explained.Message += "; to call the app " + clip(m[1]) + ", grant " + HTTPApp + clip(m[1])
		return nil, &explained
	}
	return resp, nil
}

func (s *Session) requestOutside(ctx context.Context, right *Right, r *HTTPRequest) (*HTTPResponse, error) {
	if err := right.need(HTTPAsk); err != nil {
		return nil, err
	}
	h, err := Find[HTTP](s.directory, Call{Caller: &s.caller, Grant: right.Grant})
	if err != nil {
		return nil, err
	}
	if _, here := h.(HTTPDialer); r.Over != nil && !here { // the provider has moved
		return nil, ErrUnsent
	}
	r.Allow = s.allowHosts(right.Grant.GetCapabilityId())
	return h.Do(share.WithApp(ctx, s.caller.Database()), r)
}

// allowHosts returns a function that checks a host against the grant at the time of its call.
func (s *Session) allowHosts(capabilityID string) func(host, port string) (Reach, error) {
	return func(host, port string) (Reach, error) {
		now, err := s.rights.Load().Of(capabilityID, TypeHTTP)
		if err != nil {
			return 0, err
		}
		return now.Host(host, port)
	}
}

// MayCall returns an error unless requests may go to a service: a COMPONENT of the caller's app, or
// APP/COMPONENT. They need no provider, as the nodes pass them on.
func (s *Session) MayCall(capabilityID, service string) error {
	permission := HTTPComponent
	name, _, foreign := strings.Cut(service, "/")
	if foreign {
		permission = HTTPApp
	}
	right, err := s.rights.Load().Of(capabilityID, TypeHTTP)
	if err == nil {
		err = right.matching(permission, name)
	}
	if err != nil {
		s.observer.Denied(s.caller, capabilityID, "request", FromError(err))
	}
	return err
}

// Refuse notifies the observer of a request that the guest's host can't make.
func (s *Session) Refuse(capabilityID string, r *HTTPRequest, err *Error) {
	s.observer.Failed(s.caller, capabilityID, r, err)
}

// failed notifies the observer of a failed request, unless the guest has given it up.
func (s *Session) failed(capabilityID string, r *HTTPRequest, err error) {
	if e := FromError(err); e.Status != Interrupted {
		s.observer.Failed(s.caller, capabilityID, r, e)
	}
}

// String returns the method and URL for logs, without the query and the user, which may be secret.
func (r *HTTPRequest) String() string {
	u, err := url.Parse(r.URL)
	if err != nil {
		return clip(r.Method) + " (invalid URL)"
	}
	return clip(r.Method) + " " + clipTo((&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}).String(), 256)
}

// observedBody is the body of a response. It notifies the observer if the response is incomplete.
type observedBody struct {
	io.ReadCloser

	session      *Session
	capabilityID string
	request      *HTTPRequest
	ended        bool
}

// Read implements [io.Reader].
func (b *observedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && !b.ended {
		b.ended = true
		if !errors.Is(err, io.EOF) {
			b.session.failed(b.capabilityID, b.request, err)
		}
	}
	return n, err //nolint:wrapcheck // the provider's own
}
