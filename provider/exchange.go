package provider

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// httpChunk is the most bytes of a body in one message.
const httpChunk = 64 << 10

// remoteHTTP calls a provider of type http on other nodes.
type remoteHTTP struct{ remote }

var _ capability.HTTP = (*remoteHTTP)(nil)

// Do implements [capability.HTTP]. The node that makes the request checks its hosts, against the
// grant as it was when the request began.
func (r *remoteHTTP) Do(ctx context.Context, q *capability.HTTPRequest) (*capability.HTTPResponse, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var last error = capability.Errorf(capability.Unavailable, "no reachable node runs provider %q", r.def.ID)
	for _, peer := range r.peers("") {
		resp, err := r.exchange(ctx, cancel, peer, q)
		if err == nil {
			return resp, nil
		}
		e, answered := fromWire(err)
		last = e
		if answered && e.Status != capability.Unavailable || !unsent(err) { // never make a request twice
			break
		}
	}
	cancel(nil)
	return nil, last
}

func (r *remoteHTTP) exchange(
	ctx context.Context, cancel context.CancelCauseFunc, agent pb.NodeAgentServiceClient, q *capability.HTTPRequest,
) (*capability.HTTPResponse, error) {
	stream, err := agent.ExchangeHTTP(ctx)
	if err != nil {
		return nil, err
	}
	err = stream.Send(&pb.ExchangeHTTPRequest{Caller: callerOf(r.call), Head: headOf(q)})
	if err != nil && !errors.Is(err, io.EOF) { // after io.EOF, Recv returns the error
		return nil, err
	}
	if q.Body == nil {
		_ = stream.CloseSend() // Recv returns the error
	} else {
		go func() { // ends with the body, which the caller closes at the end of the exchange
			if err := upload(stream, q); err != nil {
				cancel(err)
			}
		}()
	}
	first, err := stream.Recv()
	if own, ok := errors.AsType[*capability.Error](context.Cause(ctx)); ok && err != nil { // the body failed
		return nil, toWire(own)
	}
	if err != nil {
		return nil, err
	}
	if first.GetHead() == nil {
		return nil, errors.New("the response of the other node has no header")
	}
	body := &remoteBody{stream: stream, cancel: func() { cancel(nil) }}
	body.take(first)
	return &capability.HTTPResponse{
		Status: int(first.GetHead().GetStatus()), Header: fieldsOf(first.GetHead().GetFields()), Body: body,
		Trailers: func() []capability.HTTPField { return body.trailers },
	}, nil
}

// headOf returns the wire message of a request without its body.
func headOf(q *capability.HTTPRequest) *pb.HTTPHead {
	limit := func(d time.Duration) *durationpb.Duration {
		if d == 0 {
			return nil
		}
		return durationpb.New(d)
	}
	head := &pb.HTTPHead{
		Method: q.Method, Url: q.URL, Fields: toFields(q.Header), ReturnRedirects: !q.Follow,
		Timeout: limit(q.Limits.Total), ConnectTimeout: limit(q.Limits.Connect),
		FirstByteTimeout: limit(q.Limits.FirstByte), BetweenBytesTimeout: limit(q.Limits.BetweenBytes),
	}
	if q.Body != nil {
		head.BodyBytes = q.Length
	}
	return head
}

// upload sends the body of a request. If the other side has ended the stream, Recv returns why.
func upload(stream pb.NodeAgentService_ExchangeHTTPClient, q *capability.HTTPRequest) error {
	var sent error
	err := sendBody(q.Body, func(b []byte) error {
		sent = stream.Send(&pb.ExchangeHTTPRequest{Body: b})
		return sent
	})
	if sent != nil {
		return nil //nolint:nilerr // Recv returns the error
	}
	if err != nil {
		return capability.FromError(err)
	}
	if q.Trailers != nil {
		if trailers := q.Trailers(); len(trailers) > 0 {
			_ = stream.Send(&pb.ExchangeHTTPRequest{Trailers: toFields(trailers)}) // Recv returns the error
		}
	}
	_ = stream.CloseSend() // as above
	return nil
}

// sendBody sends a body in chunks.
func sendBody(body io.Reader, send func([]byte) error) error {
	for {
		chunk := make([]byte, httpChunk) // gRPC may still use the one sent before
		n, err := body.Read(chunk)
		if n > 0 {
			if err := send(chunk[:n]); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// remoteBody is the body of a response that another node receives.
type remoteBody struct {
	stream   pb.NodeAgentService_ExchangeHTTPClient
	cancel   context.CancelFunc
	rest     []byte
	trailers []capability.HTTPField
	err      error
}

func (b *remoteBody) take(m *pb.ExchangeHTTPResponse) {
	b.rest = m.GetBody()
	if len(m.GetTrailers()) > 0 {
		b.trailers = fieldsOf(m.GetTrailers())
	}
}

// Read implements [io.Reader].
func (b *remoteBody) Read(p []byte) (int, error) {
	for len(b.rest) == 0 && b.err == nil {
		var next *pb.ExchangeHTTPResponse
		next, b.err = b.stream.Recv()
		b.take(next)
		if b.err != nil && !errors.Is(b.err, io.EOF) {
			e, _ := fromWire(b.err)
			b.err = e
		}
	}
	if len(b.rest) == 0 {
		return 0, b.err
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}

// Close ends the exchange.
func (b *remoteBody) Close() error {
	b.cancel()
	return nil
}

// ExchangeHTTP makes an HTTP request for a guest on another node.
func (h *Host) ExchangeHTTP(stream grpc.BidiStreamingServer[pb.ExchangeHTTPRequest, pb.ExchangeHTTPResponse]) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	c, err := h.callOf(stream.Context(), first.GetCaller())
	if err != nil {
		return toWire(err)
	}
	s := capability.NewSession(*c.Caller, []*capability.Grant{c.Grant}, here{h}, quiet{})
	defer s.Close()
	head := first.GetHead()
	q := &capability.HTTPRequest{
		Method: head.GetMethod(), URL: head.GetUrl(), Header: fieldsOf(head.GetFields()), Length: head.GetBodyBytes(),
		Follow: !head.GetReturnRedirects(), Limits: capability.HTTPLimits{
			Total: head.GetTimeout().AsDuration(), Connect: head.GetConnectTimeout().AsDuration(),
			FirstByte: head.GetFirstByteTimeout().AsDuration(), BetweenBytes: head.GetBetweenBytesTimeout().AsDuration(),
		},
	}
	piped, feed := io.Pipe()
	defer piped.Close()
	var trailers []capability.HTTPField // set before the pipe ends
	if q.Length != 0 {                  // without a body, it stays nil, which differs from an empty one
		q.Body, q.Trailers = piped, func() []capability.HTTPField { return trailers }
	}
	go func() { // ends with the stream, when this call returns
		for {
			piece, err := stream.Recv()
			if len(piece.GetTrailers()) > 0 {
				trailers = fieldsOf(piece.GetTrailers())
			}
			if len(piece.GetBody()) > 0 {
				_, err = feed.Write(piece.GetBody())
			}
			if err != nil {
				feed.CloseWithError(err) // io.EOF ends the body
				return
			}
		}
	}()
	resp, err := s.Request(stream.Context(), c.Grant.GetCapabilityId(), q)
	if err != nil {
		return toWire(err)
	}
	defer resp.Body.Close()
	return sendResponse(stream, resp)
}

func sendResponse(stream grpc.ServerStreamingServer[pb.ExchangeHTTPResponse], resp *capability.HTTPResponse) error {
	if err := stream.Send(&pb.ExchangeHTTPResponse{
		Head: &pb.HTTPHead{Status: uint32(resp.Status), Fields: toFields(resp.Header)},
	}); err != nil {
		return err
	}
	var sent error
	err := sendBody(resp.Body, func(b []byte) error {
		sent = stream.Send(&pb.ExchangeHTTPResponse{Body: b})
		return sent
	})
	switch {
	case sent != nil:
		return sent
	case err != nil:
		return toWire(err)
	case resp.Trailers == nil:
		return nil
	}
	if trailers := resp.Trailers(); len(trailers) > 0 {
		return stream.Send(&pb.ExchangeHTTPResponse{Trailers: toFields(trailers)})
	}
	return nil
}

func fieldsOf(all []*pb.HTTPField) []capability.HTTPField {
	fields := make([]capability.HTTPField, 0, len(all))
	for _, f := range all {
		fields = append(fields, capability.HTTPField{Name: f.GetName(), Value: f.GetValue()})
	}
	return fields
}

func toFields(all []capability.HTTPField) []*pb.HTTPField {
	fields := make([]*pb.HTTPField, 0, len(all))
	for _, f := range all {
		fields = append(fields, &pb.HTTPField{Name: f.Name, Value: f.Value})
	}
	return fields
}
