package client

import (
	"context"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// FetchInstances returns the requested instances.
func (c *Client) FetchInstances(ctx context.Context, req *pb.ListInstancesRequest) (list *api.List, err error) {
	if err := c.prepare(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	err = rpc.Retry(ctx, func(ctx context.Context) error {
		stream, err := c.Control.ListInstances(ctx, req)
		if err == nil {
			list, err = api.ReadList(stream)
		}
		return err
	})
	return list, err
}

// ListInstances returns the requested instances, and prints a note if some may be missing.
func (c *Client) ListInstances(ctx context.Context, req *pb.ListInstancesRequest) (*api.List, error) {
	list, err := c.FetchInstances(ctx, req)
	if err != nil {
		return nil, err
	}
	c.NoteCopy(list.Copy)
	if list.Recovering {
		c.IO.Note("the new leader is still collecting the state of the nodes: instances may be missing")
	}
	if list.Copy == nil && len(list.Missing) > 0 {
		c.IO.Note("no answer from %s: their instances may be missing or out of date", strings.Join(list.Missing, ", "))
	}
	return list, nil
}

// FetchApps returns the app with a name, or all apps.
func (c *Client) FetchApps(ctx context.Context, name string) ([]api.App, error) {
	return c.fetchApps(ctx, &pb.ListAppsRequest{Name: name})
}

// AssessApps is like FetchApps, but also asks for the safety of the apps.
func (c *Client) AssessApps(ctx context.Context, name string) ([]api.App, error) {
	return c.fetchApps(ctx, &pb.ListAppsRequest{Name: name, Safety: true})
}

func (c *Client) fetchApps(ctx context.Context, req *pb.ListAppsRequest) ([]api.App, error) {
	resp, err := Ask(ctx, c, c.Apps.ListApps, req)
	c.NoteCopy(resp.GetCopy())
	apps := []api.App{}
	for _, app := range resp.GetApps() {
		apps = append(apps, api.FromApp(app))
	}
	return apps, err
}

// FetchSecrets returns the secret with a name, or all.
func (c *Client) FetchSecrets(ctx context.Context, name string) ([]*pb.SecretStatus, error) {
	resp, err := Ask(ctx, c, c.Secrets.ListSecrets, &pb.ListSecretsRequest{Name: name})
	return resp.GetSecrets(), err
}
