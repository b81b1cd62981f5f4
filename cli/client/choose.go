package client

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// choose settles which cluster the command uses. If the user may mean another one, it asks, or
// returns an error if nobody can answer.
func (c *Client) choose(ctx context.Context) error {
	choices := c.To.Choices(ctx)
	switch {
	case len(choices) == 1:
		return c.confirmAfterDev()
	case !c.IO.Interactive():
		return Ambiguous(choices)
	}
	fmt.Fprintln(c.IO.Err, "Which cluster? With --addr or WASMATRIX_ADDR, you aren't asked.")
	for _, to := range choices {
		fmt.Fprintf(c.IO.Err, "  %-5s  %s\n", to.Name, output.Clean(to.Describe()))
	}
	fmt.Fprint(c.IO.Err, "Type its name: ")
	var answer string
	_, _ = fmt.Fscanln(os.Stdin, &answer) // an error chooses none
	n := slices.IndexFunc(choices, func(to destination.Destination) bool { return to.Name == answer })
	if n < 0 {
		return rpc.Errorf(rpc.InvalidRequest, "no cluster was chosen; %s", destination.HowToChoose(choices))
	}
	choices[n].Wait = c.To.Wait
	c.To = choices[n]
	return nil
}

// Ambiguous returns the error of a command that may mean several clusters.
func Ambiguous(choices []destination.Destination) error {
	return rpc.Errorf(rpc.InvalidRequest, "%d clusters are possible; %s", len(choices), destination.HowToChoose(choices))
}

// confirmAfterDev asks before a command changes an app of the login that `wasmatrix dev` has run,
// too. The user, or a script that resets the app's data, may not know that dev has ended.
func (c *Client) confirmAfterDev() error {
	app := c.changedDevApp()
	if app == "" {
		return nil
	}
	ended := fmt.Sprintf("`wasmatrix dev` has run %s, but has ended", app)
	question := fmt.Sprintf("%s. Use %s of %s from now on?", ended, app, c.To.Login)
	if c.IO.Interactive() && c.IO.Agrees(output.Clean(question)) {
		return destination.ForgetDevApp(app)
	}
	return rpc.Errorf(rpc.InvalidRequest, "%s, so nothing was changed; add --addr %s for %s, or start dev again and add --addr %s",
		ended, destination.NameLogin, c.To.Login, destination.NameDev)
}

// readers are the commands that change nothing in a cluster, by their last word.
var readers = []string{
	"ca", "debug", "events", "get", "inspect", "login", "logs", "ls", "members", "preview-password", "ps", "releases", "routes",
	"save", "status", "top", "ui", "verify",
}

// changedDevApp returns the app of `wasmatrix dev` that the command may change in the cluster of
// the login, or "". A deploy doesn't count, because dev deploys its app by itself.
func (c *Client) changedDevApp() string {
	if c.To.By != destination.ByLogin || c.To.Login == nil || c.String("token") != "" || c.Command.Name == "deploy" {
		return ""
	}
	if slices.Contains(readers, c.Command.Name) || c.Bool("plan") || c.Bool("list") || c.Bool("dump") {
		return ""
	}
	for _, name := range append(c.Args().Slice(), c.String("name"), c.String("as")) {
		// Components, databases, buckets, queues and secrets are named after their app.
		if app := name[:strings.IndexAny(name+".", "./")]; slices.Contains(c.To.Login.DevApps, app) {
			return app
		}
	}
	return ""
}
