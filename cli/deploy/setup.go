package deploy

import (
	"context"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/operator/volumes"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A deploy that changes no component makes no release, so it runs no step. If the file of a step
// with unless-exists is gone, the deploy restarts the process instead, which runs that step first.

// missingSetUp is a step with unless-exists that wouldn't be skipped.
type missingSetUp struct{ step, process *pb.Component }

// missingSetUps looks into the volumes of a deployed app.
func (r *Resolved) missingSetUps(ctx context.Context, c *client.Client) (all []missingSetUp, _ error) {
	conn, err := c.Conn()
	if err != nil {
		return nil, err
	}
	cluster := volumes.Cluster{Conn: conn, Timeout: c.Timeout, Remark: func(string, ...any) {}}
	for _, step := range r.Components {
		if step.GetSpec().GetUnlessExists() == "" || step.GetCount() == 0 {
			continue
		}
		owner, _ := fact.VolumeOwner(step.GetSpec(), r.Components) // the cluster has checked that
		process := r.Components[slices.IndexFunc(r.Components, func(one *pb.Component) bool { return one.GetSpec() == owner })]
		looking, cancel := context.WithTimeout(ctx, c.Timeout)
		done, err := volumes.IsSetUp(looking, cluster, r.source.App, step.GetSpec(), owner)
		cancel()
		if err != nil {
			return nil, fmt.Errorf("look for %s, which the step %s creates: %w", step.GetSpec().GetUnlessExists(), step.GetName(), err)
		}
		if !done && process.GetCount() > 0 {
			all = append(all, missingSetUp{step, process})
		}
	}
	return all, nil
}

// repeatSetUps runs the steps that an unchanged app lacks, and adds that to o.
func (r *Resolved) repeatSetUps(ctx context.Context, c *client.Client, o *Outcome) error {
	missing, err := r.missingSetUps(ctx, c)
	restarted := map[*pb.Component]bool{}
	for _, m := range missing {
		if err != nil || restarted[m.process] {
			continue
		}
		restarted[m.process] = true
		c.IO.Remark("%s is missing or unfinished, so the step %s runs again", m.step.GetSpec().GetUnlessExists(), m.step.GetName())
		restart := &pb.StartReleaseRequest{App: r.source.App, Restart: new(m.process.GetName())}
		o.Release, o.Changed, err = CarryOutRelease(ctx, c, restart)
	}
	return err
}
