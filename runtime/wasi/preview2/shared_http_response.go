package preview2

import (
	"context"
	"io"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// exchange is a request that has been started, and its response.
type exchange struct {
	guest  *Guest
	cancel context.CancelFunc
	sent   *pipe // the request's body, or nil
	users  int   // resources of the guest that need it
	kept   int   // bytes counted in guest.received

	done     chan struct{} // closed when the fields below are set
	response *capability.HTTPResponse
	err      error
	body     *pipe // of the response
	taken    bool  // the guest has taken the response
}

// start makes a request in the background.
func (c call) start(r *capability.HTTPRequest, sent *pipe) *exchange {
	x := &exchange{guest: c.Guest, sent: sent, users: 1, done: make(chan struct{}), body: newPipe(c.notify)}
	ctx, cancel := context.WithCancel(c.ctx)
	x.cancel = cancel
	c.exchanges[x] = struct{}{}
	if c.slots == nil {
		c.slots = make(chan struct{}, maxExchanges)
	}
	session, slots := c.Session, c.slots
	c.running.Go(func() {
		defer cancel()
		// The end of the request also ends goroutines that wait for the guest.
		stop := context.AfterFunc(ctx, func() {
			x.body.abort(errClosed)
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

func (x *exchange) run(ctx context.Context, s *capability.Session, r *capability.HTTPRequest) {
	x.response, x.err = s.Request(ctx, HTTPCapability, r)
	close(x.done)
	x.guest.notify()
	if x.sent != nil {
		defer x.sent.abort(errClosed) // nobody reads the rest
	}
	if x.err != nil {
		return
	}
	if _, err := io.Copy(x.body, x.response.Body); err != nil {
		x.body.close(err)
	} else {
		var trailers []capability.HTTPField
		if x.response.Trailers != nil {
			trailers = x.response.Trailers()
		}
		x.body.finish(trailers)
	}
	_ = x.response.Body.Close() // nobody needs this error
}

// received reports whether the whole response has arrived, or will not. Then the exchange needs
// only memory.
func (x *exchange) received() bool {
	return x.ready() && (x.err != nil || x.body.ended())
}

// size returns how much memory a response takes that has been received.
func (x *exchange) size() int {
	size := fieldCost + x.body.len()
	if x.response == nil { // it failed, or the exchange is the request that the guest answers
		return size
	}
	trailers, _ := x.body.end() // none if it is incomplete
	for _, list := range [][]capability.HTTPField{x.response.Header, trailers} {
		for _, f := range list {
			size += fieldCost + len(f.Name) + len(f.Value)
		}
	}
	return size
}

// Drop ends the exchange when the guest no longer uses any part of it.
func (x *exchange) Drop(context.Context) {
	if x.users--; x.users == 0 {
		x.cancel()
		delete(x.guest.exchanges, x)
		x.guest.received -= x.kept
	}
}

func (x *exchange) ready() bool {
	select {
	case <-x.done:
		return true
	default:
		return false
	}
}

// setTrailers writes an option.
func (c call) setTrailers(to abi.Slot, list []capability.HTTPField) {
	if len(list) == 0 {
		to.SetCase(none)
		return
	}
	to.SetCase(some).SetObject(c.newFields(list))
}
