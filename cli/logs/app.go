package logs

import (
	"context"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// ofApp returns the instances of the app with a name, or nil if there is no such app.
func ofApp(ctx context.Context, c *client.Client, name string) ([]*pb.Instance, error) {
	prefix := fact.ComponentName(name, "")
	list, err := c.FetchInstances(ctx, &pb.ListInstancesRequest{App: name, Filter: prefix, All: true})
	if err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(list.Instances, func(i *pb.Instance) bool {
		return !strings.HasPrefix(i.GetSpec().GetName(), prefix)
	})
	if len(found) == 0 {
		return nil, nil
	}
	if apps, err := c.FetchApps(ctx, name); len(apps) == 0 {
		return nil, err
	}
	return found, nil
}

// appLogs prints the output of all components of an app. Without --follow, that includes instances
// that have ended, because they show why a release has failed.
func appLogs(ctx context.Context, c *client.Client, all []*pb.Instance, want excerpt) error {
	if c.Bool("follow") {
		return c.WithFailover(ctx, func(ctx context.Context, c *client.Client) error {
			return newGroupFollower(c, "", want).run(ctx, all)
		})
	}
	var ended, running []*pb.Instance // if there are too many, the first ones are left out
	for _, i := range all {
		switch {
		case live(i):
			running = append(running, i)
		case i.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_LOST:
			ended = append(ended, i)
		}
	}
	if found := slices.Concat(ended, running); len(found) > 0 {
		return printLogs(ctx, c, found, want)
	}
	return printLogs(ctx, c, all, want)
}
