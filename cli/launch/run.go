package launch

import (
	"context"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Run starts the instances of a request and prints them. With --attach, it shows their
// output until they end instead.
func Run(ctx context.Context, c *client.Client, req *spec.Request) error {
	if c.Bool("attach") {
		req.Spec.Attached = true
		return c.WithFailover(ctx, func(ctx context.Context, c *client.Client) error { return runAttached(ctx, c, req) })
	}
	ctx, release := exit.UntilEnded(ctx)
	defer release()
	err := runDetached(ctx, c, req)
	if ended := exit.Of(ctx); ended != nil && err != nil {
		noteAsked(c, req)
		return ended
	}
	return err
}

// runDetached starts the instances and prints those that started, even if others failed.
func runDetached(ctx context.Context, c *client.Client, req *spec.Request) error {
	started, failures, err := uploadAndStart(ctx, c, req)
	if len(started) > 0 {
		if err := view.Instances(c.IO.Out, c.IO.JSON, api.FromInstances(started)); err != nil {
			return err
		}
	}
	if err != nil {
		return err
	}
	noteURLs(ctx, c, started)
	noteOthers(ctx, c, req.Spec.GetName(), len(started))
	if err := FailureOf(failures, len(started)+len(failures)); err != nil {
		for _, f := range failures {
			if !c.IO.JSON && !strings.Contains(err.Error(), f.GetMessage()) { // err gives the most frequent reason
				c.IO.Note("instance %s did not start: %s (%s)", f.GetInstanceId(), f.GetMessage(), f.GetErrorCode())
			}
		}
		logs.ShowLastLines(ctx, c, failures[0].GetInstanceId())
		return err
	}
	return CrashOf(started)
}

// noteOthers says if there were instances with the name before: a repeated run adds more.
func noteOthers(ctx context.Context, c *client.Client, name string, started int) {
	if c.IO.JSON {
		return
	}
	list, err := c.FetchInstances(ctx, &pb.ListInstancesRequest{Name: name})
	if err == nil && len(list.Instances) > started { // without an answer, the instances run anyway
		c.IO.Note("%d instances of %s run now; to change their number, use `wasmatrix update --count N %s`",
			len(list.Instances), name, name)
	}
}

// noteAsked says how to stop the instances that the cluster may start although the command was
// interrupted.
func noteAsked(c *client.Client, req *spec.Request) {
	switch ids := strings.Join(req.IDs, " "); {
	case !req.Asked:
	case len(req.IDs) == 1:
		c.IO.Note("the instance may start anyway; to stop it, run `wasmatrix stop %s`", ids)
	case len(req.IDs) <= 10:
		c.IO.Note("the instances may start anyway; to stop them, run `wasmatrix stop %s`", ids)
	default:
		c.IO.Note("the instances may start anyway; `wasmatrix stop %s` stops all with this name", req.Spec.GetName())
	}
}

// uploadAndStart starts the instances, and waits until each runs or has failed.
func uploadAndStart(
	ctx context.Context, c *client.Client, req *spec.Request,
) (started []*pb.Instance, failures []*pb.StartFailure, err error) {
	if err := c.RequireFor(ctx, req.Spec); err != nil {
		return nil, nil, err
	}
	uploads, holders, closeFiles, err := upload.Request(ctx, c, req)
	if err != nil {
		return nil, nil, err
	}
	defer closeFiles()
	req.Asked = true
	started, failures, err = Start(ctx, c, req, holders)
	if len(uploads) > 0 && err == nil && lacksModule(failures) {
		// No node that could pass the module or files on has them, so push them again.
		var more []*pb.Instance
		if holders, err = upload.PushAll(ctx, c, uploads); err == nil {
			req.IDs = idsOf(failures)
			more, failures, err = Start(ctx, c, req, holders)
			started = append(started, more...)
		}
	}
	if err != nil {
		err = withIDs(err, req.IDs)
	}
	return started, failures, err
}

// Start starts the instances in batches and waits for them.
func Start(
	ctx context.Context, c *client.Client, req *spec.Request, holders []string,
) (started []*pb.Instance, failures []*pb.StartFailure, err error) {
	progress := watchStarts(ctx, c, req.IDs)
	defer progress.close()
	for batch := range slices.Chunk(req.IDs, rpc.PartLength(req.Spec)) {
		resp, err := startBatch(ctx, c, &pb.StartInstanceRequest{Spec: req.Spec, InstanceIds: batch, ModuleNodeIds: holders}, progress)
		if rpc.CodeOf(err) == rpc.ModuleNotFound {
			for _, id := range batch {
				failures = append(failures, &pb.StartFailure{
					InstanceId: id, ErrorCode: string(rpc.ModuleNotFound), Message: rpc.FromError(err).Message,
				})
			}
			continue
		}
		if err != nil {
			return started, failures, err
		}
		started = append(started, resp.GetInstances()...)
		failures = append(failures, resp.GetFailures()...)
		progress.fail(len(resp.GetFailures()))
	}
	return started, failures, nil
}
