package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// People think in apps, and many commands take instances. These functions name the right command
// for a name of the other kind.

type action = func(context.Context, *client.Client) error

// forInstances returns an action that explains itself if its first argument is an app. In advice,
// APP stands for that name. It may be empty.
func forInstances(advice string, do action) action {
	return func(ctx context.Context, c *client.Client) error {
		err := do(ctx, c)
		if rpc.CodeOf(err) != rpc.InstanceNotFound {
			return err
		}
		name := c.Args().First()
		app, unknown := appNamed(ctx, c, name)
		if unknown != nil || app == nil {
			return err
		}
		text := fmt.Sprintf("%s is an app, and this command takes a component: %s", name, strings.Join(componentNames(app), ", "))
		if advice != "" {
			text += "; " + strings.ReplaceAll(advice, "APP", name)
		}
		return rpc.Errorf(rpc.InstanceNotFound, "%s", text)
	}
}

// noteApp explains an empty list of the instances with a name, if that is an app.
func noteApp(ctx context.Context, c *client.Client, name string) {
	if app, err := appNamed(ctx, c, name); err == nil && app != nil {
		c.IO.Note("%s is an app, whose instances are named %s; see `wasmatrix app inspect %[1]s`", name,
			strings.Join(componentNames(app), ", "))
	}
}

// appNamed returns an app, or nil.
func appNamed(ctx context.Context, c *client.Client, name string) (*api.App, error) {
	if name == "" || strings.Contains(name, ".") { // an empty name would list all apps
		return nil, nil
	}
	apps, err := c.FetchApps(ctx, name)
	if len(apps) == 0 {
		return nil, err
	}
	return &apps[0], err
}

func componentNames(app *api.App) (names []string) {
	for _, one := range app.Components {
		names = append(names, fact.ComponentName(app.Name, one.Name))
	}
	return names
}

// componentName returns APP.COMPONENT for such a name, or for that of an app with one component.
func componentName(ctx context.Context, c *client.Client, name string) (string, error) {
	if strings.Contains(name, ".") {
		return name, nil
	}
	switch app, err := appNamed(ctx, c, name); {
	case err != nil:
		return "", err
	case app == nil:
		return "", noApp(ctx, c, name)
	case len(app.Components) != 1:
		return "", rpc.Errorf(rpc.InvalidRequest, "name one component of %s: %s", name, strings.Join(componentNames(app), ", "))
	default:
		return componentNames(app)[0], nil
	}
}

// noApp returns the error for a name that no app has. If it can't tell what has the name, it gives
// general advice.
func noApp(ctx context.Context, c *client.Client, name string) error {
	advice := "list apps with `wasmatrix app ls`"
	list, err := c.FetchInstances(ctx, &pb.ListInstancesRequest{Name: name})
	switch {
	case err != nil || len(list.Instances) == 0:
	case list.Instances[0].GetSpec().GetApp() != "":
		advice = "that is a component, and this command takes its app, " + list.Instances[0].GetSpec().GetApp()
	default:
		advice = "instances from `wasmatrix run` have that name; use `inspect`, `update`, `rollback` or `stop` without `app`"
	}
	return rpc.Errorf(rpc.AppNotFound, "no app has the name %q; %s", name, advice)
}
