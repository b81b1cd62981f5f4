package runtime

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
)

var _ = offerFunctions([]hostFunction{
	{"http_open", params(textArg, textArg, textArg, textArg, longArg, longArg), i32, httpOpen, isCall},
	{"http_options", params(numberArg, numberArg, longArg, longArg, longArg), i32, httpOptions, isCall},
	{"http_write", params(numberArg, textArg), i32, httpWrite, isCall},
	{"http_write_trailers", params(numberArg, textArg), i32, httpWriteTrailers, isCall},
	{"http_send", numberArg, i32, httpSend, isCall},
	{"http_read", params(numberArg, textArg), i32, httpRead, isCall},
	{"http_read_trailers", numberArg, i32, httpReadTrailers, isCall},
	{"http_close", numberArg, i32, httpClose, isClose},
})

const (
	// maxExchanges limits the HTTP requests of an instance that are open at the same time. A request
	// is open until its response has been read.
	maxExchanges = 16
	// maxAnswered limits those that have been read, but not closed. The oldest ones are closed then.
	maxAnswered = 16
)

// exchange is an HTTP request of the guest, and its response.
type exchange struct {
	ctx          context.Context
	cancel       context.CancelFunc
	send         func(context.Context, string, *capability.HTTPRequest) (*capability.HTTPResponse, error)
	capabilityID string
	request      *capability.HTTPRequest

	sent     int64 // bytes of the request body
	trailers []capability.HTTPField
	unwanted bool           // the receiver accepts no more of the body
	body     *io.PipeWriter // nil if there is no body or the guest has sent all of it
	began    bool           // the request has been started
	answered chan struct{}  // closed when response or err is set
	response *capability.HTTPResponse
	err      error
}

func httpOpen(ctx context.Context, h *host) (int64, error) {
	id, method, url := h.takeCapability(), h.text("the method"), h.text("the URL")
	header := h.bytes("the header", maxHeader)
	length, limit := h.takeLong(), h.takeTime()
	fields, ok := readList(header)
	switch {
	case !ok || len(fields)%2 != 0:
		h.refuse(invalidArgument("the header is not a list of names and values, each with its length before it"))
	case length < -1:
		h.refuse(invalidArgument("body length %d: want -1 if the length is unknown", length))
	case limit < 0:
		h.refuse(invalidArgument("time limit %s: want 0 for the provider's default, or more", limit))
	case len(h.exchanges)-len(h.answered) >= maxExchanges:
		h.refuse(capability.Errorf(capability.Exhausted, "%d requests are open, which is the limit: close some", maxExchanges))
	}
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	x := &exchange{send: s.Request, capabilityID: id, answered: make(chan struct{}),
		request: &capability.HTTPRequest{
			Method: method, URL: url, Header: pairs(fields), Length: length, Limits: capability.HTTPLimits{Total: limit}, Follow: true,
		}}
	if h.spec.Process != nil {
		x.send = s.RequestOfProcess
	}
	x.ctx, x.cancel = context.WithCancel(ctx)
	if length != 0 {
		x.request.Body, x.body = io.Pipe()
		x.request.Trailers = func() []capability.HTTPField { return x.trailers }
	}
	return int64(h.keep(x)), nil
}

// pairs returns the fields for alternating names and values.
func pairs(list []string) []capability.HTTPField {
	all := make([]capability.HTTPField, 0, len(list)/2)
	for ; len(list) >= 2; list = list[2:] {
		all = append(all, capability.HTTPField{Name: list[0], Value: list[1]})
	}
	return all
}

// unpaired is the opposite of pairs.
func unpaired(all []capability.HTTPField) []string {
	list := make([]string, 0, 2*len(all))
	for _, f := range all {
		list = append(list, f.Name, f.Value)
	}
	return list
}

func httpOptions(_ context.Context, h *host) (int64, error) {
	x, follow := h.takeExchange(), h.take() != 0
	limits := capability.HTTPLimits{Connect: h.takeTime(), FirstByte: h.takeTime(), BetweenBytes: h.takeTime()}
	if min(limits.Connect, limits.FirstByte, limits.BetweenBytes) < 0 {
		h.refuse(invalidArgument("a time limit is negative: want 0 for the provider's, or more"))
	}
	if _, err := h.ready(); err != nil {
		return 0, err
	}
	if x.began {
		return 0, invalidArgument("the request has already begun: call http_options before http_write and http_send")
	}
	usual := capability.UsualHTTPLimits // not those of guests that don't know this function
	x.request.Limits = capability.HTTPLimits{
		Connect: cmp.Or(limits.Connect, usual.Connect), FirstByte: cmp.Or(limits.FirstByte, usual.FirstByte),
		BetweenBytes: cmp.Or(limits.BetweenBytes, usual.BetweenBytes), Total: x.request.Limits.Total,
	}
	x.request.Follow = follow
	return 0, nil
}

func httpWriteTrailers(_ context.Context, h *host) (int64, error) {
	x, fields := h.takeExchange(), h.takeFields("the list of trailers")
	if _, err := h.ready(); err != nil {
		return 0, err
	}
	if x.body == nil || x.request.Length >= 0 {
		return 0, invalidArgument("only a body of unknown length has trailers, and only before http_send")
	}
	if len(x.trailers)+len(fields)/2 > maxTrailers {
		return 0, invalidArgument("a request can't have more than %d trailers", maxTrailers)
	}
	x.trailers = append(x.trailers, pairs(fields)...)
	return 0, nil
}

// maxTrailers is far more than servers accept.
const maxTrailers = 100

func httpReadTrailers(_ context.Context, h *host) (int64, error) {
	x := h.takeExchange()
	if _, err := h.ready(); err != nil {
		return 0, err
	}
	if !errors.Is(x.err, io.EOF) {
		return 0, invalidArgument("the trailers have not arrived yet: read the body until http_read returns 0")
	}
	if x.response.Trailers != nil {
		h.result = list(unpaired(x.response.Trailers())...)
	}
	return 0, nil
}

// keep adds an exchange and returns its number.
func (h *host) keep(x *exchange) int32 {
	if h.exchanges == nil {
		h.exchanges = map[int32]*exchange{}
	}
	for {
		if h.last++; h.last == math.MaxInt32 {
			h.last = 1
		}
		if h.exchanges[h.last] == nil {
			h.exchanges[h.last] = x
			return h.last
		}
	}
}

// takeExchange takes the number of an exchange and returns it, or nil if there is none.
func (h *host) takeExchange() *exchange {
	n := int32(h.take())
	x := h.exchanges[n]
	if x == nil {
		h.refuse(invalidArgument("request %d does not exist or is closed", n))
	}
	return x
}

// begin starts the request in the background, while the guest writes its body.
func (x *exchange) begin() {
	if x.began {
		return
	}
	x.began = true
	go x.exchange() // ends with x.ctx, and close waits for it
}

// exchange sends the request and waits for the header of the response.
func (x *exchange) exchange() {
	defer close(x.answered)
	defer func() {
		if p := recover(); p != nil { // a bug in a provider must end only this request
			x.err = capability.Errorf(capability.Internal, "internal error in a request: %v", p)
		}
		if reader, ok := x.request.Body.(*io.PipeReader); ok && x.err != nil {
			_ = reader.CloseWithError(x.err) // the guest must stop writing
		}
	}()
	x.response, x.err = x.send(x.ctx, x.capabilityID, x.request)
}

func httpWrite(_ context.Context, h *host) (int64, error) {
	x := h.takeExchange()
	data := h.bytes("the body", math.MaxInt32)
	if _, err := h.ready(); err != nil {
		return 0, err
	}
	left := x.request.Length - x.sent
	switch {
	case x.body == nil:
		return 0, invalidArgument("the request has no body, or has already been sent")
	case x.request.Length >= 0 && int64(len(data)) > left:
		return 0, invalidArgument("%d bytes more than the announced body length of %d", int64(len(data))-left, x.request.Length)
	}
	x.begin()
	// A failed request closes the pipe, and so does the end of the instance.
	body := x.body
	stop := context.AfterFunc(x.ctx, func() { _ = body.CloseWithError(context.Canceled) })
	n, err := body.Write(data)
	stop()
	x.sent += int64(n)
	x.unwanted = x.unwanted || err != nil
	return int64(n), nil
}

func httpSend(ctx context.Context, h *host) (int64, error) {
	x := h.takeExchange()
	if _, err := h.ready(); err != nil {
		return 0, err
	}
	switch {
	case x.body != nil && x.request.Length > 0 && x.sent < x.request.Length && !x.unwanted:
		return 0, invalidArgument("the body has %d bytes, but %d were announced", x.sent, x.request.Length)
	case x.body == nil && x.began:
		return 0, invalidArgument("the request has already been sent")
	case x.body != nil:
		x.begin()
		_ = x.body.Close() // never fails
		x.body = nil
	default:
		x.began = true
		x.exchange()
	}
	select {
	case <-x.answered:
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if x.err != nil {
		return 0, x.err
	}
	h.result = list(unpaired(x.response.Header)...)
	x.response.Header = nil // it may be large, and the guest has it now
	return int64(x.response.Status), nil
}

func httpRead(_ context.Context, h *host) (int64, error) {
	number := int32(h.args[0])
	x := h.takeExchange()
	to := h.bytes("the buffer for the body", math.MaxInt32)
	if _, err := h.ready(); err != nil {
		return 0, err
	}
	switch {
	case x.body != nil || !x.began:
		return 0, invalidArgument("the request has not been sent yet")
	case len(to) == 0 || errors.Is(x.err, io.EOF):
		return 0, nil
	case x.err != nil:
		return 0, x.err
	}
	for {
		n, err := x.response.Body.Read(to)
		if x.err = err; err != nil {
			h.release(number, x)
		}
		switch {
		case n > 0:
			return int64(n), nil
		case errors.Is(err, io.EOF):
			return 0, nil
		case err != nil:
			return 0, err
		}
	}
}

// release ends an exchange whose response has been read. The guest may still read its trailers.
func (h *host) release(number int32, x *exchange) {
	x.cancel()
	_ = x.response.Body.Close() // nobody needs this error
	if len(h.answered) == maxAnswered {
		h.forget(h.answered[0])
	}
	h.answered = append(h.answered, number)
}

func (h *host) forget(number int32) {
	if x := h.exchanges[number]; x != nil {
		delete(h.exchanges, number)
		x.close()
	}
	h.answered = slices.DeleteFunc(h.answered, func(n int32) bool { return n == number })
}

func httpClose(_ context.Context, h *host) (int64, error) {
	h.forget(int32(h.take()))
	return 0, nil
}

// close ends the exchange, whatever its state.
func (x *exchange) close() {
	x.cancel()
	if x.body != nil {
		_ = x.body.CloseWithError(context.Canceled) // never fails
	}
	if !x.began {
		return
	}
	<-x.answered // soon, as its context is canceled
	if x.response != nil {
		_ = x.response.Body.Close() // nobody needs this error
	}
}
