package launch

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Update replaces the instances with a name. words are the module, which may be missing,
// and the arguments of the guest.
func Update(ctx context.Context, c *client.Client, name string, words []string) error {
	withModule := len(words) > 0 && words[0] != "--"
	if !withModule && spec.HasModule(c.Context) {
		words = append([]string{"-"}, words...) // it isn't read
	}
	req, err := spec.Read(c.Context, "update "+name, words)
	if err != nil {
		return err
	}
	if count := c.Int("count"); flags.IsTyped(c.App, "count") && (count < 1 || count > math.MaxInt32) {
		return usage.Errorf(c.Context, "--count %d: must be at least 1; to stop all, run `wasmatrix stop %s`", count, name)
	}
	u := &pb.Update{Name: name, Count: uint32(c.Int("count")), Spec: req.Spec, Fields: &fieldmaskpb.FieldMask{}}
	for _, flag := range spec.ChangingFlags(c.Context) {
		u.Fields.Paths = append(u.Fields.Paths, spec.FieldsOf[flag])
		u.Fields.Paths = append(u.Fields.Paths, spec.WorkerFields(flag, req.Spec)...)
		if flag == "schedule" { // it comes with a restart policy of its own
			u.Fields.Paths = append(u.Fields.Paths, "restart_policy")
		}
	}
	if req.Spec.Args != nil {
		u.Fields.Paths = append(u.Fields.Paths, "args")
	}
	if withModule {
		u.Fields.Paths = append(u.Fields.Paths, "module_hash", "static", "static_fallback", "redirect")
	} else {
		req.Module = ""
	}
	if req.Static != "" {
		u.Fields.Paths = slices.Concat(u.Fields.Paths, []string{"module_hash", "static", "redirect"}, spec.GuestFields)
	} else if req.Spec.GetRedirect() != "" {
		u.Fields.Paths = slices.Concat(u.Fields.Paths, []string{"module_hash", "static", "static_fallback"}, spec.GuestFields)
	}
	if err := c.RequireFor(ctx, req.Spec); err != nil {
		return err
	}
	if withModule || c.IsSet("files") {
		list, err := c.FetchInstances(ctx, &pb.ListInstancesRequest{Name: name})
		if err != nil {
			return err
		}
		if req.Updated, err = kindAfter(list.Instances, req.Spec); err != nil {
			return err
		}
	}
	_, holders, closeFiles, err := upload.Request(ctx, c, req)
	if u.ModuleNodeIds = holders; err != nil {
		return err
	}
	defer closeFiles()
	return CarryOutUpdate(ctx, c, u)
}

// kindAfter returns whether instances are a process, and the routes, variables, arguments and files
// that they have besides a change of their module or files. It returns an error for a project,
// which consists of both.
func kindAfter(instances []*pb.Instance, change *pb.InstanceSpec) (*pb.InstanceSpec, error) {
	kind := &pb.InstanceSpec{Http: slices.Clone(change.GetHttp())}
	for _, i := range instances {
		if fact.HasProject(i.GetSpec()) {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%s runs a Node.js project, so update can't change its module or --files: "+
				"use `wasmatrix deploy`, or, without an app file, stop it and repeat `wasmatrix run --project`", i.GetSpec().GetName())
		}
		kind.Http, kind.Process = append(kind.Http, i.GetSpec().GetHttp()...), kind.GetProcess() || i.GetSpec().GetProcess()
		kind.Env, kind.Secrets = i.GetSpec().GetEnv(), i.GetSpec().GetSecrets()
		kind.Args, kind.Files = i.GetSpec().GetArgs(), i.GetSpec().GetFiles()
	}
	return kind, nil
}

// CarryOutUpdate has the cluster carry out an update, and prints the new instances. --timeout
// limits only the time without progress: a large module may take longer to fetch and compile.
func CarryOutUpdate(ctx context.Context, c *client.Client, u *pb.Update) error {
	id, err := uuid.NewV7()
	if err != nil {
		return fmt.Errorf("create an update id: %w", err)
	}
	u.UpdateId = id.String()
	watch := watchUpdate(ctx, c, u)
	var resp *pb.UpdateInstancesResponse
	for {
		asked := time.Now()
		resp, err = client.Ask(ctx, c, c.Control.UpdateInstances, &pb.UpdateInstancesRequest{Update: u})
		if rpc.CodeOf(err) != rpc.Timeout || !watch.lastProgress().After(asked) {
			break
		}
	}
	watch.close()
	if err != nil {
		return err
	}
	return reportUpdate(ctx, c, u, resp)
}

// reportUpdate prints the result of an update, or returns why it has failed.
func reportUpdate(ctx context.Context, c *client.Client, u *pb.Update, resp *pb.UpdateInstancesResponse) error {
	result := resp.GetUpdate()
	if result.GetState() == pb.UpdateState_UPDATE_STATE_FAILED {
		logs.ShowLastLines(ctx, c, result.GetFailedInstanceId())
		c.IO.Note("the update was undone")
		return rpc.Errorf(rpc.Code(result.GetErrorCode()), "%s", result.GetError()).With("instance_id", result.GetFailedInstanceId())
	}
	if result == nil {
		c.IO.Note("%s runs like this already", u.GetName())
	}
	if n := resp.GetFinishing(); n > 0 {
		c.IO.Note("%d old instances have not ended yet; the cluster stops them when their requests have finished", n)
	}
	started := slices.DeleteFunc(slices.Clone(resp.GetInstances()), func(i *pb.Instance) bool {
		return i.GetSpec().GetUpdateId() != u.GetUpdateId()
	})
	if len(started) == 0 {
		started = resp.GetInstances()
	}
	return view.Instances(c.IO.Out, c.IO.JSON, api.FromInstances(started))
}
