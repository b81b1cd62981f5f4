package cli

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/term"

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
	if c.login == nil || slices.Contains(readers, c.Command.Name) || c.Bool("plan") || c.Bool("list") || c.Bool("dump") {
		return nil
	}
	switch {
	case c.by == byHost:
		if here := c.here(ctx); here != "" {
			c.remark("this changes %s; to use %s, add --addr %s", here, c.login, c.login.Addr)
			c.precedeLogin()
		}
	case c.by == byLogin && c.login.Local:
		c.remark("no node runs on this host any more, so this changes %s", c.login)
		if !c.interactive() {
			return nil
		}
		if !c.agrees("Continue?") {
			return rpc.Errorf(rpc.InvalidRequest, "nothing was changed; choose a cluster with --addr, or start the other one again")
		}
		return c.login.setLocal(false)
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
		c.remark("%s", err)
	}
}

// remark is like note, but doesn't disturb programs that read JSON errors.
func (c *client) remark(format string, args ...any) {
	if !c.json {
		c.note(format, args...)
	}
}

// interactive reports whether somebody can answer questions.
func (c *client) interactive() bool {
	return !c.json && screenOf(c.App.ErrWriter).terminal && term.IsTerminal(os.Stdin.Fd())
}

// agrees asks the user a question.
func (c *client) agrees(question string) bool {
	fmt.Fprintf(c.App.ErrWriter, "%s [y/N] ", question)
	var answer string
	_, _ = fmt.Fscanln(os.Stdin, &answer) // an error means no
	return slices.Contains([]string{"y", "yes"}, strings.ToLower(answer))
}
