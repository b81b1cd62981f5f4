package cli

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/logs"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const howUpdatesWork = "For each instance, a new one starts. Once it runs, it gets the HTTP requests, and the old one\n" +
	"finishes those that it has, for up to 30 seconds. Then the old one is stopped. Instances that serve no HTTP\n" +
	"requests run together for a second. If a new instance fails before that, all return to what ran before. The\n" +
	"cluster finishes the update even if the command is interrupted. Instances with --on-partition stop must not run\n" +
	"twice, so they can't be replaced like this, unless they have a schedule."

// fieldsOf has the settings that the flags of update change, as paths of a spec.
var fieldsOf = map[string]string{
	"restart":      "restart_policy.policy_type",
	"max-retries":  "restart_policy.max_retries",
	"backoff":      "restart_policy.backoff",
	"on-partition": "on_partition",
	"env":          "env",
	"secret":       "secrets",
	"memory":       "memory_limit_bytes",
	"constraint":   "constraints",
	"capability":   "grants",
	"files":        "files",
	"scratch":      "scratch_limit_bytes",
	"cpu":          "cpu_millicores",
	"cpu-hard":     "cpu_hard",
	"fuel":         "fuel",
	"http":         "http",
	"http-reuse":   "http_reuse",
	"http-check":   "http_check",
	"run-timeout":  "run_timeout",
	"schedule":     "schedule",

	"static":          "static",
	"static-fallback": "static_fallback",
}

func updateCommand() *cli.Command {
	own := slices.DeleteFunc(specFlags(), func(f cli.Flag) bool {
		return f.Names()[0] == "name" || f.Names()[0] == "count"
	})
	own = append([]cli.Flag{&cli.GenericFlag{
		Name: "count", Value: flags.Whole(0), DefaultText: "as many as now",
		Usage: "run `N` instances from now on",
	}}, own...)
	return &cli.Command{
		Name:      "update",
		Usage:     "replace running instances by a new module or new settings, or change their number",
		ArgsUsage: "NAME [MODULE] [-- ARG...]",
		Description: "Replaces all instances with this name. Flags and arguments that are not given keep their values. A given flag\n" +
			"replaces all its values, also if it is repeatable. `wasmatrix rollback` undoes an update. If a flag changes\n" +
			"a setting, variables for settings such as WASMATRIX_MEMORY are ignored.\n\n" +
			howUpdatesWork + "\n\n" +
			"    wasmatrix update web web-2.wasm\n" +
			"    wasmatrix update --memory 128MiB --env MODE=fast web\n" +
			"    wasmatrix update --static ./public site\n" +
			"    wasmatrix update --count 5 web",
		Flags: client.Flags(own...),
		Action: client.Action(func(ctx context.Context, c *client.Client) error {
			words := c.Args().Slice()
			if len(words) == 0 {
				return usage.Errorf(c.Context, "NAME is missing")
			}
			if len(words) > 1 && strings.HasPrefix(words[1], "-") && words[1] != "--" {
				return usage.Errorf(c.Context, "flag %q must come before NAME", words[1])
			}
			return updateInstances(ctx, c, words[0], words[1:])
		}),
	}
}

func rollbackCommand() *cli.Command {
	return &cli.Command{
		Name:      "rollback",
		Usage:     "return to the module and settings before the last update",
		ArgsUsage: "NAME",
		Description: "Replaces all updated instances with this name. A second rollback undoes the first. Permissions that were\n" +
			"revoked since the update stay revoked.\n\n" +
			howUpdatesWork,
		Flags: client.Flags(),
		Action: client.Action(func(ctx context.Context, c *client.Client) error {
			args, err := usage.Exactly(c.Context, "NAME")
			if err != nil {
				return err
			}
			return carryOutUpdate(ctx, c, &pb.Update{Name: args[0], Rollback: true})
		}),
	}
}

// updateInstances replaces the instances with a name. words are the module, which may be missing,
// and the arguments of the guest.
func updateInstances(ctx context.Context, c *client.Client, name string, words []string) error {
	withModule := len(words) > 0 && words[0] != "--"
	if !withModule && c.String("static") == "" {
		words = append([]string{"-"}, words...) // it isn't read
	}
	req, err := specRequest(c.Context, "update "+name, words)
	if err != nil {
		return err
	}
	if count := c.Int("count"); flags.IsTyped(c.App, "count") && (count < 1 || count > math.MaxInt32) {
		return usage.Errorf(c.Context, "--count %d: must be at least 1; to stop all, run `wasmatrix stop %s`", count, name)
	}
	u := &pb.Update{Name: name, Count: uint32(c.Int("count")), Spec: req.spec, Fields: &fieldmaskpb.FieldMask{}}
	for _, flag := range changingFlags(c.Context) {
		u.Fields.Paths = append(u.Fields.Paths, fieldsOf[flag])
		if flag == "schedule" { // it comes with a restart policy of its own
			u.Fields.Paths = append(u.Fields.Paths, "restart_policy")
		}
	}
	if req.spec.Args != nil {
		u.Fields.Paths = append(u.Fields.Paths, "args")
	}
	if withModule {
		u.Fields.Paths = append(u.Fields.Paths, "module_hash", "static", "static_fallback")
	} else {
		req.module = ""
	}
	if req.static != "" {
		u.Fields.Paths = slices.Concat(u.Fields.Paths, []string{"module_hash", "static"}, guestFields)
	}
	_, holders, closeFiles, err := uploadRequest(ctx, c, req)
	if u.ModuleNodeIds = holders; err != nil {
		return err
	}
	defer closeFiles()
	return carryOutUpdate(ctx, c, u)
}

// changingFlags returns the flags of an update that change settings.
func changingFlags(c *cli.Context) (names []string) {
	for flag := range fieldsOf {
		if c.IsSet(flag) {
			names = append(names, flag)
		}
	}
	slices.Sort(names)
	return names
}

// ignoreVariablesOfRun makes an update that names settings ignore variables such as
// WASMATRIX_MEMORY, which are set for `run`. It must be called before the flags are parsed.
func ignoreVariablesOfRun(app *cli.App) {
	settings := slices.DeleteFunc(slices.Clone(app.Command("update").Flags), func(f cli.Flag) bool {
		return fieldsOf[f.Names()[0]] == "" && f.Names()[0] != "count"
	})
	if flags.IsTyped(app, "help") ||
		!slices.ContainsFunc(settings, func(f cli.Flag) bool { return flags.IsTyped(app, f.Names()[0]) }) {
		return
	}
	for _, f := range settings {
		flags.IgnoreVariable(f)
	}
}

// carryOutUpdate has the cluster carry out an update, and prints the new instances. --timeout
// limits only the time without progress: a large module may take longer to fetch and compile.
func carryOutUpdate(ctx context.Context, c *client.Client, u *pb.Update) error {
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
