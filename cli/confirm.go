package cli

import (
	"context"
	"crypto/sha256"
	"slices"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// readers are the commands that change nothing in a cluster, by their last word.
var readers = []string{
	"ca", "debug", "events", "inspect", "login", "logs", "ls", "members", "ps", "releases", "routes", "save", "status", "top", "ui",
}

// hereTimeout is how long the node on this host may take to describe its cluster.
const hereTimeout = 2 * time.Second

// confirm makes sure that the user knows which cluster a command changes, if it could be two: that
// of the last login, and one on this host, which comes first until it ends.
func (c *client) confirm(ctx context.Context) error {
	if c.to.login == nil || slices.Contains(readers, c.Command.Name) || c.Bool("plan") || c.Bool("list") || c.Bool("dump") {
		return nil
	}
	switch {
	case c.to.by == byHost:
		if here := c.to.here(ctx); here != "" {
			c.IO.Remark("this changes %s; to use %s, add --addr %s", here, c.to.login, c.to.login.Addr)
			c.precedeLogin()
		}
	case c.to.by == byLogin && c.to.login.Local:
		c.IO.Remark("no node runs on this host any more, so this changes %s", c.to.login)
		if !c.IO.Interactive() {
			return nil
		}
		if !c.IO.Agrees("Continue?") {
			return rpc.Errorf(rpc.InvalidRequest, "nothing was changed; choose a cluster with --addr, or start the other one again")
		}
		return c.to.login.setLocal(false)
	}
	return nil
}

// here names the cluster of the node on this host, or returns "" if it is that of the last login.
func (to destination) here(ctx context.Context) string {
	const place = "on this host"
	ctx, cancel := context.WithTimeout(ctx, hereTimeout)
	defer cancel()
	conn, err := rpc.Dial(to.addr, nil)
	if err != nil {
		return clusterAt("", place)
	}
	defer conn.Close()
	token, err := userToken(to.login.Token)
	if err == nil {
		resp, err := pb.NewAccessServiceClient(conn).GetAuthority(ctx, &pb.GetAuthorityRequest{})
		if err == nil && sha256.Sum256(resp.GetCertificate()) == token.Authority {
			return ""
		}
	}
	status, _ := pb.NewControlPlaneServiceClient(conn).GetClusterStatus(ctx, &pb.GetClusterStatusRequest{}) // fails without a leader
	return clusterAt(status.GetClusterName(), place)
}

// precedeLogin records that a cluster on this host comes before the last login, if there is one.
func (c *client) precedeLogin() {
	last, err := readSession()
	if err == nil && last != nil {
		err = last.setLocal(true)
	}
	if err != nil {
		c.IO.Remark("%s", err)
	}
}
