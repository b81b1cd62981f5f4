package dev

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/textfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// data is the directory that contains the data directories of the nodes.
type data struct {
	dir   string
	token identity.JoinToken
	kept  bool // it outlasts the command
}

// openData returns the directory of --data-dir, or else a temporary one.
func openData(c *cli.Context) (d data, err error) {
	d.token = identity.NewJoinToken(identity.Voter)
	kept := keptData(c)
	if kept == nil {
		if d.dir, err = os.MkdirTemp("", "wasmatrix-dev-"); err != nil {
			return d, fmt.Errorf("create a directory for the nodes' data: %w", err)
		}
		return d, nil
	}
	switch d.dir, d.kept = kept[0], true; {
	case c.Int("nodes") > 1:
		return d, usage.Errorf(c, "--data-dir keeps the data of one node; leave out --nodes")
	case destination.HasNode(d.dir):
		return d, usage.Errorf(c, "--data-dir %s belongs to a node of `wasmatrix agent`; choose another one, such as .wasmatrix", d.dir)
	}
	if err := d.keepToken(); err != nil {
		return d, fmt.Errorf("keep data in %s: %w", d.dir, err)
	}
	return d, nil
}

// keptData returns the absolute path of --data-dir, if it is set.
func keptData(c *cli.Context) []string {
	if dir, err := filepath.Abs(c.String("data-dir")); err == nil && c.String("data-dir") != "" {
		return []string{dir}
	}
	return nil
}

// keepToken reads the join token of an earlier run, or prepares the directory for the first one.
func (d *data) keepToken() error {
	dir := filepath.Join(d.dir, firstNode)
	path := filepath.Join(dir, "dev-join-token")
	text, err := textfile.Read(path)
	if err == nil {
		d.token, err = identity.ParseJoinToken(string(text))
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := atomicfile.Write(filepath.Join(dir, ".gitignore"), []byte("*\n")); err != nil { // it has secrets
		return err
	}
	return atomicfile.Write(path, []byte(d.token.Reveal()))
}

// discard deletes the data, unless it is kept.
func (d data) discard() error {
	if d.kept {
		return nil
	}
	return os.RemoveAll(d.dir)
}

// stopLeftovers stops the instances of an earlier run, which hold their routes. Those of the app
// remain, because its deploy replaces them.
func stopLeftovers(ctx context.Context, c *client.Client, app *devApp) error {
	list, err := c.FetchInstances(ctx, &pb.ListInstancesRequest{})
	if err != nil {
		return err
	}
	req := &pb.StopInstanceRequest{}
	for _, i := range list.Instances {
		if app == nil || i.GetSpec().GetApp() != app.app.App {
			req.Refs = append(req.Refs, i.GetInstanceId())
		}
	}
	if len(req.GetRefs()) > 0 {
		_, err = client.Ask(ctx, c, c.Control.StopInstance, req)
	}
	return err
}

// rememberApps adds the cluster's apps to the last login, so that commands for them don't go there
// unasked when this cluster has ended.
func rememberApps(ctx context.Context, c *client.Client) error {
	if last, err := destination.ReadSession(); last == nil {
		return err
	}
	list, err := c.FetchInstances(ctx, &pb.ListInstancesRequest{All: true})
	if err != nil {
		return fmt.Errorf("list the apps of this cluster: %w", err)
	}
	var apps []string
	for _, i := range list.Instances {
		if app, _, _ := strings.Cut(i.GetSpec().GetName(), "."); app != "" {
			apps = append(apps, app)
		}
	}
	return destination.RememberDevApps(apps...)
}
