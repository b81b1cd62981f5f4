package client

import "github.com/wasmatrix/wasmatrix/rpc"

// Confirm asks whether to do something, unless --yes is set.
func (c *Client) Confirm(what string) error {
	switch {
	case c.Bool("yes"):
	case !c.IO.Interactive():
		return rpc.Errorf(rpc.InvalidRequest, "this would %s; add --yes to do that", what)
	case !c.IO.Agrees("Really " + what + "?"):
		return rpc.Errorf(rpc.InvalidRequest, "nothing was changed")
	}
	return nil
}
