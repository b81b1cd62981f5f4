package deploy

import (
	"context"
	"fmt"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// canceledTrials is the JSON output of app cancel before a release has begun.
type canceledTrials struct {
	App    string `json:"app"`
	Trials uint32 `json:"canceled_trials"`
}

// CancelTrials ends the trials of an app, and prints that. It does nothing if there are none.
func CancelTrials(ctx context.Context, c *client.Client, app string) (found bool, _ error) {
	resp, err := client.Ask(ctx, c, c.Trials.CancelTrials, &pb.CancelTrialsRequest{App: app, CanceledBy: LocalUser()})
	switch {
	case rpc.UnknownMethod(err): // a leader of 0.7 runs none
		return false, nil
	case resp.GetCanceled() == 0:
		return false, err
	}
	return true, c.IO.Result(canceledTrials{app, resp.GetCanceled()}, "The trial of %s was canceled. Nothing has changed.", app)
}

// Cancel has the cluster undo the newest release of an app, waits for that, and prints the result.
func Cancel(ctx context.Context, c *client.Client, newest api.Release) error {
	if newest.EndedAt != nil {
		return rpc.Errorf(rpc.InvalidRequest, "no release of %s is in progress; to take one back, run `wasmatrix app rollback %[1]s`",
			newest.App)
	}
	return c.WithFailover(ctx, func(ctx context.Context, c *client.Client) error {
		r, err := awaitCanceled(ctx, c, &pb.CancelReleaseRequest{App: newest.App, ReleaseId: newest.ReleaseID, CanceledBy: LocalUser()})
		switch {
		case err != nil:
			return err
		case r == nil:
			return rpc.Errorf(rpc.InvalidRequest, "somebody has removed %s in the meantime", newest.App)
		case r.GetFailure() == nil:
			return rpc.Errorf(rpc.InvalidRequest,
				"release %d of %s has succeeded meanwhile; to take it back, run `wasmatrix app rollback %[2]s`",
				r.GetNumber(), r.GetApp())
		case len(r.GetNotUndone()) > 0:
			return releaseFailure(r)
		case c.IO.JSON:
			return output.JSON(c.IO.Out, api.FromRelease(r))
		}
		_, err = fmt.Fprintf(c.IO.Out, "Release %d of %s was canceled and undone.\n", r.GetNumber(), r.GetApp())
		return err
	})
}

// awaitCanceled repeats the request until the release has ended.
func awaitCanceled(ctx context.Context, c *client.Client, req *pb.CancelReleaseRequest) (*pb.Release, error) {
	progress := c.IO.Progress()
	defer progress.End()
	for {
		resp, err := client.Ask(ctx, c, c.Apps.CancelRelease, req)
		if r := resp.GetRelease(); r == nil || r.GetEndedAt() != nil {
			return r, err
		}
		progress.Show("undoing the release")
	}
}
