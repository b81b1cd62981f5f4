package world

import (
	"context"
	"io"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// Exchange is a request that has been started, and its response.
type Exchange struct {
	guest  *Guest
	cancel context.CancelFunc
	sent   *Pipe // the request's body, or nil
	users  int   // resources of the guest that need it
	kept   int   // bytes counted in guest.received

	done     chan struct{} // closed when the fields below are set; see Ready
	Response *capability.HTTPResponse
	Err      error
	Body     *Pipe // of the response
}

// start makes a request in the background.
func (c Call) start(r *capability.HTTPRequest, sent *Pipe) *Exchange {
	x := &Exchange{guest: c.Guest, sent: sent, users: 1, done: make(chan struct{}), Body: c.NewPipe()}
	ctx, cancel := context.WithCancel(c.Context)
	x.cancel = cancel
	c.exchanges[x] = struct{}{}
	if c.slots == nil {
		c.slots = make(chan struct{}, maxExchanges)
	}
	session, slots, end := c.Session, c.slots, c.BeginCall()
	c.running.Go(func() {
		defer end()
		defer cancel()
		// The end of the request also ends goroutines that wait for the guest.
		stop := context.AfterFunc(ctx, func() {
			x.Body.abort(ErrClosed)
			if sent != nil {
				sent.abort(io.ErrUnexpectedEOF)
			}
		})
		defer stop()
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
		}
		if sent != nil {
			sent.setMost(0)
		}
		x.run(ctx, session, r)
	})
	return x
}

func (x *Exchange) run(ctx context.Context, s *capability.Session, r *capability.HTTPRequest) {
	x.Response, x.Err = s.Request(ctx, httpCapability, r)
	close(x.done)
	x.guest.Notify()
	if x.sent != nil {
		defer x.sent.abort(ErrClosed) // nobody reads the rest
	}
	if x.Err != nil {
		return
	}
	if _, err := io.Copy(x.Body, x.Response.Body); err != nil {
		x.Body.Close(err)
	} else {
		var trailers []capability.HTTPField
		if x.Response.Trailers != nil {
			trailers = x.Response.Trailers()
		}
		x.Body.Finish(trailers)
	}
	_ = x.Response.Body.Close() // nobody needs this error
}

// complete reports whether the whole response has arrived, or will not. Then the exchange needs
// only memory.
func (x *Exchange) complete() bool {
	return x.Ready() && (x.Err != nil || x.Body.ended())
}

// size returns how much memory a response takes that has been received.
func (x *Exchange) size() int {
	size := fieldCost + x.Body.len()
	if x.Response == nil { // it failed, or the exchange is the request that the guest answers
		return size
	}
	trailers, _ := x.Body.End() // none if it is incomplete
	for _, list := range [][]capability.HTTPField{x.Response.Header, trailers} {
		for _, f := range list {
			size += fieldCost + len(f.Name) + len(f.Value)
		}
	}
	return size
}

// Received returns the status and the header that have arrived, for a guest that may pass them on.
func (x *Exchange) Received() Response {
	return Response{status: uint64(x.Response.Status), header: x.guest.newFields(x.Response.Header)}
}

// Use keeps the exchange until one more call of Drop.
func (x *Exchange) Use() *Exchange {
	x.users++
	return x
}

// Drop ends the exchange when the guest no longer uses any part of it.
func (x *Exchange) Drop(context.Context) {
	if x.users--; x.users == 0 {
		x.cancel()
		delete(x.guest.exchanges, x)
		x.guest.received -= x.kept
	}
}

// Ready reports whether the header of the response has arrived, or the request has failed.
func (x *Exchange) Ready() bool { return wake.Closed(x.done) }
