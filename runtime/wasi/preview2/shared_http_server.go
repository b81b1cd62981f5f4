package preview2

import (
	"context"
)

// outgoingResponse is a response that a guest prepares. Only guests that serve requests can send
// it, but others may create it.
type outgoingResponse struct {
	status uint64
	header *fields
	body   *pipe
}

// Drop releases a response that has not been sent.
func (r *outgoingResponse) Drop(ctx context.Context) {
	r.header.Drop(ctx)
	if r.body != nil {
		r.header.guest.bodies--
		r.body.abort(errClosed)
	}
}

func (c call) setStatus(r *outgoingResponse) {
	status := c.Arg(1).Uint()
	if status < 100 || status > 599 {
		c.Result().SetCase(failed)
		return
	}
	r.status = status
	c.Result().SetCase(ok)
}
