package database

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/internal/moment"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Resolve returns the time for a database. now is by the cluster's clock, since that of this host
// may differ.
func Resolve(ctx context.Context, c *client.Client, m moment.Past, providerID, name string, now time.Time) (time.Time, error) {
	if m.Release == 0 {
		return moment.Parse(m.Text, now.Local())
	}
	if m.App == "" {
		list, err := client.Ask(ctx, c, c.Data.ListDatabases, &pb.ListDatabasesRequest{Name: name})
		if err != nil {
			return time.Time{}, err
		}
		m.App = cmp.Or(Find(list.GetDatabases(), providerID, name).GetOwner(), name)
	}
	resp, err := client.Ask(ctx, c, c.Apps.ListApps, &pb.ListAppsRequest{})
	if err != nil {
		return time.Time{}, err
	}
	var releases release.History
	if n := slices.IndexFunc(resp.GetApps(), func(a *pb.App) bool { return a.GetName() == m.App }); n >= 0 {
		releases = resp.GetApps()[n].GetReleases()
	}
	at, err := releases.Before(m.App, m.Release)
	if err != nil {
		return at, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return at, nil
}

// RestoreCommand returns the command that returns a database to a time.
func RestoreCommand(providerID, name string, at time.Time) string {
	command := "wasmatrix sql --restore " + name
	if providerID != capability.TypeSQL {
		command += " --provider " + providerID
	}
	return command + " --to " + moment.Exactly(at)
}
