package database

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// List returns the replicated databases.
func List(ctx context.Context, c *client.Client) ([]*pb.Database, error) {
	resp, err := client.Ask(ctx, c, c.Data.ListDatabases, &pb.ListDatabasesRequest{})
	return resp.GetDatabases(), err
}

// Find returns the database with this name, or nil.
func Find(all []*pb.Database, providerID, name string) *pb.Database {
	for _, d := range all {
		if d.GetProviderId() == providerID && d.GetName() == name {
			return d
		}
	}
	return nil
}

// LookUp returns the replicated database of the command line. If there is none, it says so
// in missing.
func LookUp(ctx context.Context, c *client.Client) (d *pb.Database, missing string, err error) {
	providerID, name := c.String("provider"), c.Args().First()
	all, err := List(ctx, c)
	if d = Find(all, providerID, name); d != nil || err != nil {
		return d, "", err
	}
	var names []string
	for _, other := range all {
		if other.GetProviderId() == providerID {
			names = append(names, other.GetName())
		}
	}
	missing = fmt.Sprintf("there is no database %q", name)
	if server := wasiServerOf(ctx, c, name); server != "" {
		missing += fmt.Sprintf(" (%s is a WASI server, whose own SQLite keeps plain files in its volume: "+
			"copy one with `wasmatrix volume get %[1]s FILE COPY`)", server)
	} else if best := usage.Similar(name, names); best != "" {
		missing += fmt.Sprintf(" (did you mean %q?)", best)
	}
	return nil, missing, CheckReplicated(ctx, c)
}

// wasiServerOf returns the WASI process with a volume that has a name, or whose app has it, or "".
func wasiServerOf(ctx context.Context, c *client.Client, name string) string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	resp, _ := c.Apps.ListApps(ctx, &pb.ListAppsRequest{}) // only a hint depends on it
	for _, app := range resp.GetApps() {
		for _, spec := range fact.SpecsOf(app.GetComponents()) {
			if spec.GetWasiProcess() && fact.OwnVolume(spec) != "" && (app.GetName() == name || spec.GetName() == name) {
				return spec.GetName()
			}
		}
	}
	return ""
}

// Existing returns the replicated database of the command line, or an error.
func Existing(ctx context.Context, c *client.Client) (*pb.Database, error) {
	d, missing, err := LookUp(ctx, c)
	if d == nil && err == nil {
		err = rpc.Errorf(rpc.InvalidRequest, "%s; `wasmatrix sql --list` shows all", missing)
	}
	return d, err
}

// CheckReplicated returns an error unless --provider stores its databases in the cluster.
func CheckReplicated(ctx context.Context, c *client.Client) error {
	id := c.String("provider")
	resp, err := client.Ask(ctx, c, func(
		ctx context.Context, req *pb.ListProvidersRequest, _ ...grpc.CallOption,
	) (*pb.ListProvidersResponse, error) {
		resp, err := c.Providers.ListProviders(ctx, req)
		return resp, Awaited(id, err)
	}, &pb.ListProvidersRequest{ProviderId: id})
	for _, status := range resp.GetProviders() {
		switch p := status.GetProvider(); {
		case p.GetProviderId() != id:
		case p.GetProviderType() != capability.TypeSQL:
			return rpc.Errorf(rpc.InvalidRequest, "provider %q has type %s, so it has no databases", id, p.GetProviderType())
		case p.GetConfig()[capability.ConfigBackend] != capability.BackendRaft:
			return rpc.Errorf(rpc.InvalidRequest,
				"provider %q keeps its databases on a server outside of the cluster; use the tools of that server", id)
		}
	}
	return err
}

// Awaited turns the error for a missing default provider into one that is retried. Nobody can
// remove that provider, and the first leader of a cluster answers calls before it has created it.
func Awaited(providerID string, err error) error {
	if providerID == capability.TypeSQL && rpc.CodeOf(err) == rpc.CapabilityNotFound {
		return rpc.Errorf(rpc.NoLeader,
			"the cluster has not created provider %q yet; try again, and upgrade the nodes that don't have SQL", providerID)
	}
	return err
}
