package preview3

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// contents is the body of a request or response. It comes from the component or from the host.
type contents struct {
	stream   *abi.Channel // of the component; nil if there is none
	trailers *abi.Channel
	sent     *abi.Channel // tells the component whether it was sent

	from *world.Exchange // of the host
}

// request and response are resources that a component creates, or gets from the host.
type (
	request struct {
		world.Request
		contents

		options *world.RequestOptions // may be nil
	}
	response struct {
		world.Response
		contents
	}
)

// errNotSent is the result of sending what a component has dropped instead.
var errNotSent = errors.New("it was dropped before it was sent")

// resolve tells the component whether the contents were sent.
func (b *contents) resolve(ctx context.Context, err error) {
	if b.sent != nil {
		b.sent.SendLater(ctx, err, func(to abi.Slot) { world.SetEnd(to, err, world.SetHTTPError) })
	}
}

// drop releases the contents.
func (b *contents) drop(ctx context.Context) {
	for _, c := range []*abi.Channel{b.stream, b.trailers} {
		if c != nil {
			c.Close()
		}
	}
	if b.from != nil {
		b.from.Drop(ctx)
	}
}

// Drop releases a request that has not been sent.
func (r *request) Drop(ctx context.Context) {
	r.drop(ctx)
	r.resolve(ctx, errNotSent)
	r.Request.Drop(ctx)
}

// Drop releases a response that has not been sent.
func (r *response) Drop(ctx context.Context) {
	r.drop(ctx)
	r.resolve(ctx, errNotSent)
	r.Response.Drop(ctx)
}

// newContents reads the arguments of request.new and response.new after the headers. The result is
// a tuple whose second field is a future.
func newContents(c world.Call) (b contents) {
	if which, stream := c.Arg(1).Case(); which == abi.Some {
		b.stream = stream.Channel()
	}
	b.trailers = c.Arg(2).Channel()
	b.sent = c.Result().Field(1).SetChannel()
	return b
}

// consume implements the functions consume-body. It returns a stream and a future for trailers.
func consume(c world.Call, b *contents) {
	received := c.Arg(1).Channel()
	data, end := c.Result().Field(0), c.Result().Field(1)
	switch {
	case b.from != nil:
		received.Close() // the other side doesn't need to know whether the component has read everything
		provideBody(c, data.SetChannel(), end.SetChannel(), b.from)
		return
	case b.stream != nil:
		data.PassChannel(b.stream)
	default:
		data.SetChannel().Close()
	}
	end.PassChannel(b.trailers)
	c.Go(func(*abi.Call) {
		var refused error
		value := received.Receive(func(v abi.Value) {
			if which, _ := v.Case(); which != abi.OK {
				refused = errors.New("the component that received it reported an error")
			}
		})
		if err, isError := value.(error); isError {
			refused = err
		}
		b.sent.Send(refused, func(to abi.Slot) { world.SetEnd(to, refused, world.SetHTTPError) })
	})
}

// provideBody passes a body to the component.
func provideBody(c world.Call, data, end *abi.Channel, x *world.Exchange) {
	c.Go(func(h *abi.Call) {
		defer x.Drop(c.Context)
		err := copyTo(h, x.Body.Input(), data)
		data.Close()
		trailers, failure := x.Body.End()
		err = cmp.Or(err, failure)
		end.Send(err, func(to abi.Slot) {
			if err != nil {
				world.SetHTTPError(to.SetCase(abi.Failed), err)
				return
			}
			c.SetTrailers(to.SetCase(abi.OK), trailers)
		})
	})
}

// sendBody passes a body to a pipe, which a goroutine sends, and tells the component the result. x
// is the exchange that a request belongs to, and nil for responses.
func sendBody(ctx context.Context, g *world.Guest, h *abi.Call, b *contents, to *world.Pipe, x *world.Exchange) {
	if b.from != nil {
		defer b.from.Drop(ctx)
		if err := forward(g, h, b.from.Body.Input(), to.Output()); !errors.Is(err, io.EOF) {
			to.Close(err)
			return
		}
		trailers, _ := b.from.Body.End() // it is complete
		to.Finish(trailers)
		return
	}
	var err error
	if b.stream != nil {
		err = copyFrom(g, h, b.stream, to.Output())
		b.stream.Close()
	}
	complete := true // unless the future for the trailers has an error
	var list []capability.HTTPField
	value := b.trailers.Receive(func(v abi.Value) {
		which, trailers := v.Case()
		if complete = which == abi.OK; complete {
			list = world.TakeTrailers(ctx, trailers)
		}
	})
	if _, incomplete := value.(error); incomplete || !complete {
		to.Close(io.ErrUnexpectedEOF)
		err = cmp.Or(err, errors.New("its trailers are an error"))
	}
	to.Finish(list)
	if x != nil {
		h.Wait(world.Until(x.Ready))
		err = cmp.Or(x.Err, err)
	}
	b.sent.Send(err, func(to abi.Slot) { world.SetEnd(to, err, world.SetHTTPError) })
}

// forward copies a body that the component has not touched.
func forward(g *world.Guest, h *abi.Call, from *world.Input, to *world.Output) error {
	g.Hold(copyBytes)
	defer g.Hold(-copyBytes)
	b := make([]byte, copyBytes)
	for {
		h.Wait(world.Until(from.Ready))
		n, err := from.Read(b)
		if n == 0 && err != nil {
			return err
		}
		for part := b[:n]; len(part) > 0; {
			h.Wait(world.Until(to.Ready))
			written, err := to.WritePart(part)
			if err != nil {
				return err
			}
			part = part[written:]
		}
	}
}

const httpTypes = "wasi:http/types#"

var httpFunctions = world.Functions{
	httpTypes + "[static]request.new": func(c world.Call) {
		r := &request{Request: world.NewRequest(c.Arg(0)), contents: newContents(c)}
		if which, options := c.Arg(3).Case(); which == abi.Some {
			r.options = options.Object().(*world.RequestOptions)
			r.options.Fix()
		}
		c.Result().Field(0).SetObject(r)
	},
	httpTypes + "[static]request.consume-body": func(c world.Call) {
		r := c.Arg(0).Object().(*request)
		consume(c, &r.contents)
		r.Request.Drop(c.Context)
	},
	httpTypes + "[method]request.get-options": func(c world.Call) {
		options := c.Arg(0).Object().(*request).options
		if options == nil {
			c.Result().SetCase(abi.None)
			return
		}
		c.Result().SetCase(abi.Some).SetObject(options)
	},
	httpTypes + "[method]request-options.clone": func(c world.Call) {
		c.Result().SetObject(c.Arg(0).Object().(*world.RequestOptions).Clone())
	},
	"wasi:http/client#send": send,

	httpTypes + "[static]response.new": func(c world.Call) {
		r := &response{world.NewResponse(c.Arg(0)), newContents(c)}
		c.Result().Field(0).SetObject(r)
	},
	httpTypes + "[static]response.consume-body": func(c world.Call) {
		r := c.Arg(0).Object().(*response)
		consume(c, &r.contents)
		r.Response.Drop(c.Context)
	},
}

// send sends a request and waits for the response.
func send(c world.Call) {
	r := c.Arg(0).Object().(*request)
	body := c.NewPipe()
	if r.stream != nil || r.from != nil {
		r.SetBody(body)
	}
	x, refused := c.Send(&r.Request, r.options)
	if x == nil {
		r.drop(c.Context)
		r.resolve(c.Context, errNotSent)
		c.Result().SetCase(abi.Failed).SetCase(refused)
		return
	}
	c.Go(func(h *abi.Call) { sendBody(c.Context, c.Guest, h, &r.contents, body, x) })
	c.Wait(world.Until(x.Ready))
	if x.Err != nil {
		world.SetHTTPError(c.Result().SetCase(abi.Failed), x.Err)
		x.Drop(c.Context)
		return
	}
	c.Result().SetCase(abi.OK).SetObject(&response{x.Received(), contents{from: x}})
}

// Serve calls the function handle of wasi:http/handler with the guest's request. The guest then
// goes on until nothing is left to send of its response.
func Serve(ctx context.Context, guest *abi.Guest, handle *abi.Lifted) error {
	g, sent := guest.World.(*world.Guest), false
	err := guest.Call(ctx, handle, func(args abi.Slot) {
		args.Field(0).SetObject(&request{Request: g.IncomingRequest(), contents: contents{from: g.ReceiveBody()}})
	}, func(result abi.Value) {
		which, value := result.Case()
		if which != abi.OK {
			abi.Fail("%s", world.Refusal(value))
		}
		r, body := value.Object().(*response), g.NewPipe()
		g.RespondWith(&r.Response, body)
		guest.Go(ctx, func(h *abi.Call) {
			sendBody(ctx, g, h, &r.contents, body, nil)
			sent = true
		})
	})
	if err != nil {
		return err
	}
	return guest.Finish(ctx, func() bool { return sent })
}
