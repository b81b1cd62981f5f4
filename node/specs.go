package node

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// specsOf returns the specs of an app's current release, and of the instances of later ones.
// It asks the leader, because only voters have the releases.
func (n *node) specsOf(ctx context.Context, app string) ([]*pb.InstanceSpec, error) {
	const patience = 15 * time.Second // for an election
	apps, err := rpc.Ask(ctx, patience, pb.NewAppServiceClient(n.conn).ListApps, &pb.ListAppsRequest{Name: app, Brief: true})
	if len(apps.GetApps()) == 0 {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	stream, err := n.self.ListInstances(ctx, &pb.ListInstancesRequest{App: app, All: true})
	if err != nil {
		return nil, err
	}
	recent, err := api.ReadList(stream)
	if err != nil {
		return nil, err
	}
	all := fact.SpecsOf(apps.GetApps()[0].GetComponents())
	for _, i := range recent.Instances {
		if i.GetSpec().GetRelease() > apps.GetApps()[0].GetCurrent() {
			all = append(all, i.GetSpec())
		}
	}
	return all, nil
}
