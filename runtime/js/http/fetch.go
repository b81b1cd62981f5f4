package jshttp

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

const (
	// httpCapability is the capability that fetch uses, as it has no name for it.
	httpCapability = "http"
	// maxWaiting limits the requests of a run that wait for a server. Further ones wait for those.
	maxWaiting, maxWaitingInProcess = 16, 512
	// maxUnread limits the responses whose bodies a script has not begun to read, as each has a
	// connection. Many scripts never read them, so the oldest ones are closed.
	maxUnread = 128
	// maxHead limits all of a request but its body, in bytes. It is parsed beside the guest.
	maxHead = 256 << 10
)

// transport sends a request, like [capability.HTTP].
type transport func(ctx context.Context, r *capability.HTTPRequest) (*capability.HTTPResponse, error)

// outgoing is the request whose response a body belongs to.
type outgoing struct {
	request *capability.HTTPRequest // nil once it is sent
	via     transport
	manual  bool // the script wants the response's body as it arrives
	upload  int  // the number of the request's body, if the host has it
	size    int  // bytes of the request
	unread  atomic.Bool

	ctx    context.Context //nolint:containedctx // ends when the body is closed
	cancel context.CancelFunc
}

// prepare returns the number of a new request, which later is that of its response's body. Its
// arguments are the method, the URL, the header, the body, its length, whether the response must
// not be decoded, and perhaps the component that gets the request, or else its header Host.
func prepare(c *native.Call) (any, error) {
	out := &outgoing{manual: c.Bool(5), request: &capability.HTTPRequest{Method: c.Text(0), URL: c.Text(1)}}
	r, list, length := out.request, c.Texts(2), c.Int(4)
	var err error
	if out.via, err = transportOf(c); err != nil {
		return nil, err
	}
	if out.size = len(r.Method) + len(r.URL) + len(list)/2*fieldCost; c.Has(6) {
		out.size += len(c.Text(6))
	} else if c.Has(7) { // the provider checks it against the grant
		r.Header = []capability.HTTPField{{Name: "host", Value: c.Text(7)}}
		out.size += len(c.Text(7))
	}
	for _, text := range list {
		out.size += len(text)
	}
	if out.size > maxHead {
		return nil, native.TypeError("the request's URL and headers have more than %d KiB: put long data into its body", maxHead>>10)
	}
	r.Header = append(outgoingHeader(list, out.manual), r.Header...)
	if c.Has(3) {
		if r.Body, err = Upload(c, 3); err != nil {
			return nil, err
		}
		if whole, ok := r.Body.(interface{ Len() int }); ok {
			length = whole.Len()
			out.size += length
		} else {
			out.upload = c.Int(3)
		}
		r.Length = int64(length)
	}
	closeUnread(c.Run)
	handle, err := add(c.Run, &body{length: -1, outgoing: out}, out.size)
	if err != nil {
		return nil, err
	}
	out.ctx, out.cancel = context.WithCancel(c.Ctx) //nolint:fatcontext,nolintlint // see the field
	return handle, nil
}

func transportOf(c *native.Call) (transport, error) {
	if err := c.InHandler("use fetch"); err != nil {
		return nil, err
	}
	if c.Has(6) {
		return toComponent(c.Run, c.Text(6)), nil
	}
	session, cause := c.Session, c.Cause()
	return func(ctx context.Context, r *capability.HTTPRequest) (*capability.HTTPResponse, error) {
		if session == nil {
			return nil, capability.Errorf(capability.UnknownGrant, "this instance has no grants")
		}
		return session.Request(fact.WithCause(ctx, cause), httpCapability, r)
	}, nil
}

// ownHeaders describe the connection or the body's length, so the node sets them. Scripts pass them
// on with the client's other headers.
var ownHeaders = []string{
	"connection", "content-length", "expect", "host", "http2-settings", "keep-alive", "proxy-authenticate",
	"proxy-authorization", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade",
}

func outgoingHeader(list []string, manual bool) []capability.HTTPField {
	fields := make([]capability.HTTPField, 0, len(list)/2)
	for ; len(list) >= 2; list = list[2:] {
		name, value := list[0], list[1]
		if name == "accept-encoding" && !manual { // the script expects that we decode the answer
			if value = "identity"; accepts(list[1:2], gzipEncoding) {
				value = gzipEncoding
			}
		}
		if !slices.Contains(ownHeaders, name) {
			fields = append(fields, capability.HTTPField{Name: name, Value: value})
		}
	}
	return fields
}

// closeUnread closes the oldest responses beyond [maxUnread].
func closeUnread(r *native.Run) {
	all := native.State[bodies](r).All
	most := maxUnread
	if r.Process != nil { // responses that arrive together are all unread for a moment
		most += maxWaitingInProcess
	}
	if len(all) < most {
		return
	}
	unread := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(handle int) bool {
		b := all[handle]
		return b.touched || b.outgoing == nil || !b.outgoing.unread.Load()
	})
	for _, handle := range unread[:max(0, len(unread)-most)] {
		release(r, handle)
	}
}

// send sends a prepared request. Its promise has the status, its text, the length of the body, the
// header, and for a response that isn't decoded, the server's certificates.
func send(c *native.Call) (any, error) {
	all := native.State[bodies](c.Run)
	b, err := all.Get(c.Int(0))
	if err != nil {
		return nil, err
	}
	out := b.outgoing
	if out == nil || out.request == nil {
		return nil, native.TypeError("the request has already been sent")
	}
	if all.slots == nil && c.Process != nil {
		all.slots = make(chan struct{}, maxWaitingInProcess)
	} else if all.slots == nil {
		all.slots = make(chan struct{}, maxWaiting)
	}
	r, slots := out.request, all.slots
	out.request = nil
	return native.Later(func(ctx context.Context) (any, error) {
		defer context.AfterFunc(ctx, out.cancel)()
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-out.ctx.Done():
			return nil, failed(r, out.ctx.Err())
		}
		response, err := out.via(out.ctx, r)
		if err != nil {
			return nil, failed(r, err)
		}
		return b.receive(response), nil
	}), nil
}

// failed returns the error of fetch.
func failed(r *capability.HTTPRequest, err error) error {
	if capability.FromError(err).Status == capability.UnknownGrant {
		return native.TypeError("fetch %s: %v: allow requests with --capability http=http:request, "+
			"or in the app file with capability: {http: [http:request]}; a preview also needs `wasmatrix app previews --allow`", r, err)
	}
	return native.TypeError("fetch %s: %v", r, err)
}

// receive makes a response's body readable, and returns the result of send.
func (b *body) receive(response *capability.HTTPResponse) []any {
	list, length, encoding := make([]string, 0, 2*len(response.Header)), int64(-1), ""
	for _, f := range response.Header {
		name := strings.ToLower(f.Name)
		list = append(list, name, headerText(f.Value))
		if name == "content-encoding" && !b.outgoing.manual {
			encoding += strings.ToLower(f.Value) // nothing decodes a list
		}
		if name != "content-length" {
			continue
		}
		if n, err := strconv.ParseUint(f.Value, 10, 53); err == nil {
			length = int64(n)
		}
	}
	b.set(response.Body, length, encoding)
	b.outgoing.unread.Store(true)
	if encoding == gzipEncoding && length != 0 {
		length = -1
	}
	result := []any{response.Status, http.StatusText(response.Status), length, list}
	if b.outgoing.manual { // node:https can report them, but fetch can't
		for _, der := range response.Certificates {
			result = append(result, der)
		}
	}
	return result
}
