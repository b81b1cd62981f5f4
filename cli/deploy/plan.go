package deploy

import (
	"context"
	"fmt"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// planned is the JSON output of deploy --plan.
type planned struct {
	App     string       `json:"app"`
	Changed bool         `json:"changed"`
	Changes []api.Change `json:"changes"`
	Fits    bool         `json:"fits"`
}

// Plan prints what a deploy would change. It returns an error if that doesn't fit.
func Plan(ctx context.Context, c *client.Client, req *pb.PlanReleaseRequest) error {
	resp, err := client.Ask(ctx, c, c.Apps.PlanRelease, req)
	if err != nil {
		return err
	}
	r, fits := resp.GetRelease(), resp.GetMisfit() == ""
	switch {
	case c.IO.JSON:
		err = output.JSON(c.IO.Out, planned{req.GetApp(), r != nil, api.FromRelease(r).Changes, fits})
	case r == nil:
		_, err = fmt.Fprintf(c.IO.Out, "%s runs like this already.\n", req.GetApp())
	case fits:
		_, err = fmt.Fprintf(c.IO.Out, "%sThis would be release %d of %s. Everything fits.\n",
			changeLines(output.ScreenOf(c.IO.Out), r), r.GetNumber(), r.GetApp())
	default:
		_, err = fmt.Fprint(c.IO.Out, changeLines(output.ScreenOf(c.IO.Out), r))
	}
	switch {
	case !fits:
		return rpc.Errorf(rpc.ResourceExhausted, "%s", resp.GetMisfit())
	case err == nil && r != nil && c.Bool("exit-code"):
		return &exit.Error{Code: exit.Different}
	}
	return err
}
