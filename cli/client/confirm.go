package client

import (
	"context"
	"slices"

	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// readers are the commands that change nothing in a cluster, by their last word.
var readers = []string{
	"ca", "debug", "events", "get", "inspect", "login", "logs", "ls", "members", "ps", "releases", "routes", "save", "status", "top",
	"ui", "verify",
}

// confirm makes sure that the user knows which cluster a command changes, if it could be two: that
// of the last login, and one on this host, which comes first until it ends.
func (c *Client) confirm(ctx context.Context) error {
	if c.To.Login == nil || slices.Contains(readers, c.Command.Name) || c.Bool("plan") || c.Bool("list") || c.Bool("dump") {
		return nil
	}
	switch {
	case c.To.By == destination.ByHost:
		if here := c.To.Here(ctx); here != "" {
			c.IO.Remark("this changes %s; to use %s, add --addr %s", here, c.To.Login, c.To.Login.Addr)
			c.PrecedeLogin()
		}
	case c.To.By == destination.ByLogin && c.To.Login.Local:
		c.IO.Remark("no node runs on this host any more, so this changes %s", c.To.Login)
		if !c.IO.Interactive() {
			return nil
		}
		if !c.IO.Agrees("Continue?") {
			return rpc.Errorf(rpc.InvalidRequest, "nothing was changed; choose a cluster with --addr, or start the other one again")
		}
		return c.To.Login.SetLocal(false)
	}
	return nil
}

// PrecedeLogin records that a cluster on this host comes before the last login, if there is one.
func (c *Client) PrecedeLogin() {
	last, err := destination.ReadSession()
	if err == nil && last != nil {
		err = last.SetLocal(true)
	}
	if err != nil {
		c.IO.Remark("%s", err)
	}
}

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
