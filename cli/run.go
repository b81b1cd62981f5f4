package cli

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

var policies = map[string]pb.PolicyType{
	"never":      pb.PolicyType_POLICY_TYPE_NEVER,
	"always":     pb.PolicyType_POLICY_TYPE_ALWAYS,
	"on-failure": pb.PolicyType_POLICY_TYPE_ON_FAILURE,
}

func runCommand() *cli.Command {
	return &cli.Command{
		Name:      "run",
		Usage:     "run a module",
		ArgsUsage: "MODULE [-- ARG...]",
		Description: "MODULE is a .wasm file, - for standard input, or the hash of a module in the cluster: sha256: and at least\n" +
			"its first 4 digits. Words after -- are passed to the guest. The command returns when the instances are running,\n" +
			"and fails if one doesn't start. --timeout limits only the time without progress: a large module may take longer\n" +
			"to fetch and compile. With --static, there is no MODULE.\n\n" +
			"With --attach, the command shows the output of the guests instead, and ends with them. Its exit code is the\n" +
			"guest's, or that of the first one that failed. Ctrl-C stops the instances. They are not restarted unless you\n" +
			"give --restart.\n\n" +
			"    wasmatrix run hello.wasm -- --verbose\n" +
			"    wasmatrix run --attach batch.wasm >result.txt\n" +
			"    wasmatrix run --name web --count 3 --restart always --memory 32MiB web.wasm\n" +
			"    wasmatrix run --files ./site:/www --files ./config:/etc server.wasm\n" +
			"    wasmatrix run --http /hello --http hello.example.com/ --count 3 hello.wasm\n" +
			"    wasmatrix run --static ./public --http /\n" +
			"    wasmatrix run --schedule '*/5 * * * *' cleanup.wasm\n" +
			"    wasmatrix run --restart never --fuel 5000000000 --run-timeout 1m batch.wasm\n" +
			"    wasmatrix run --secret API_KEY=api-key --env MODE=fast fetch.wasm\n" +
			"    wasmatrix run --capability kv=kv:read,kv:write --constraint zone=north counter.wasm",
		Flags: client.Flags(
			append(specFlags(),
				&cli.BoolFlag{
					Name: "attach", EnvVars: flags.Env("attach"),
					Usage: "show the output until the instances end, and exit with the guest's code",
				},
				&cli.StringFlag{
					Name: "instance-id", DefaultText: "random", EnvVars: flags.Env("instance-id"),
					Usage: "`UUID` of the instance; repeating a command with the same one doesn't start a second instance",
				})...,
		),
		Action: client.Action(func(ctx context.Context, c *client.Client) error {
			req, err := runRequest(c.Context)
			if err != nil {
				return err
			}
			return runInstances(ctx, c, req)
		}),
	}
}

// specFlags returns the flags that describe the instances to run.
func specFlags() []cli.Flag {
	return slices.Concat([]cli.Flag{
		&cli.StringFlag{Name: "name", Usage: "`NAME` of the instances", DefaultText: "the module's"},
		&cli.GenericFlag{Name: "count", Value: flags.Whole(1), Usage: "run `N` instances", EnvVars: flags.Env("count")},
		&cli.StringFlag{
			Name: "restart", Value: "on-failure", EnvVars: flags.Env("restart"),
			Usage: "restart `POLICY`: never, always or on-failure",
		},
		&cli.StringFlag{
			Name: "on-partition", Value: "keep", EnvVars: flags.Env("on-partition"),
			Usage: "`WHAT` to do when the node loses contact with the leader: keep running, or stop before a replacement may start",
		},
		&cli.GenericFlag{
			Name: "max-retries", Value: flags.Natural(), EnvVars: flags.Env("max-retries"),
			Usage: "give up after `N` restarts in a row; 0 means no limit",
		},
		&cli.GenericFlag{
			Name: "backoff", Value: flags.Duration(time.Second), EnvVars: flags.Env("backoff"),
			Usage: "wait this `TIME` before the first restart, and twice as long before each further one, up to a minute",
		},
		&cli.StringSliceFlag{
			Name: "env", EnvVars: flags.Env("env"),
			Usage: "set the environment variable `K=V` for the guest; K=@FILE reads the value from a file; repeatable",
		},
		secretFlag(),
		&cli.StringFlag{Name: "memory", Value: "64MiB", Usage: "memory limit of each instance, a `SIZE`", EnvVars: flags.Env("memory")},
		&cli.StringSliceFlag{
			Name: "constraint", EnvVars: flags.Env("constraint"),
			Usage: "run only on nodes with the label `K=V`; repeatable or comma-separated",
		},
		&cli.StringSliceFlag{
			Name: "capability", EnvVars: flags.Env("capability"),
			Usage: "grant permissions for a provider, as `ID=PERM[,PERM...]`; repeatable; see wasmatrix capability grant --help",
		},
	}, filesFlags(), httpFlags(), staticFlags(), []cli.Flag{scheduleFlag()}, limitFlags())
}

// startRequest describes the instances to start.
type startRequest struct {
	module string // as the user gave it
	spec   *pb.InstanceSpec
	ids    []string
	// directories are packed into the spec's files.
	directories []directory
	static      string // the directory that is packed in place of a module, or ""
	timeless    bool   // directories are packed without the times of their files
	asked       bool   // the cluster was asked to start the instances
}

// runRequest converts the flags and arguments of run or dev into a request.
func runRequest(c *cli.Context) (*startRequest, error) {
	req, err := specRequest(c, c.Command.Name, c.Args().Slice())
	if err != nil {
		return nil, err
	}
	clusterDecides := len(req.spec.GetHttp()) > 0 || req.spec.GetSchedule() != ""
	if c.Bool("attach") && !c.IsSet("restart") && !clusterDecides {
		req.spec.RestartPolicy.PolicyType = pb.PolicyType_POLICY_TYPE_NEVER
	}
	req.ids, err = instanceIDs(c)
	return req, err
}

// specRequest converts specFlags, the module and the arguments after command into a request without
// ids.
func specRequest(c *cli.Context, command string, words []string) (*startRequest, error) {
	module, args, err := moduleAndArgs(c, command, words)
	if err != nil {
		return nil, err
	}
	onPartition, ok := map[string]pb.OnPartition{
		"keep": pb.OnPartition_ON_PARTITION_KEEP, "stop": pb.OnPartition_ON_PARTITION_STOP,
	}[c.String("on-partition")]
	if !ok {
		return nil, usage.Errorf(c, "--on-partition %q: must be keep or stop", c.String("on-partition"))
	}
	restart, ok := policies[c.String("restart")]
	if !ok {
		return nil, usage.Errorf(c, "--restart %q: must be never, always or on-failure", c.String("restart"))
	}
	if c.Uint64("max-retries") > 1<<31 {
		return nil, usage.Errorf(c, "--max-retries %d is too large; 0 means no limit", c.Uint64("max-retries"))
	}
	if c.Duration("backoff") < 0 {
		return nil, usage.Errorf(c, "--backoff %s: must not be negative", c.Duration("backoff"))
	}
	spec := &pb.InstanceSpec{
		Name: c.String("name"), Args: args, OnPartition: onPartition,
		RestartPolicy: &pb.RestartPolicy{
			PolicyType: restart, MaxRetries: uint32(c.Uint64("max-retries")), Backoff: durationpb.New(c.Duration("backoff")),
		},
	}
	if spec.MemoryLimitBytes, err = flags.Size(c, "memory"); err != nil {
		return nil, err
	}
	scratch, err := flags.Size(c, "scratch")
	if err != nil {
		return nil, err
	}
	spec.ScratchLimitBytes = &scratch
	directories, err := parseFiles(c)
	if err != nil {
		return nil, err
	}
	for _, read := range []func(*cli.Context, *pb.InstanceSpec) error{readLimits, readRoutes, readSchedule, readSecrets} {
		if err := read(c, spec); err != nil {
			return nil, err
		}
	}
	if spec.Env, err = flags.Pairs(c, "env", c.StringSlice("env")); err != nil {
		return nil, err
	}
	for name, given := range spec.GetEnv() {
		if spec.Env[name], err = flags.ReadValue(given); err != nil {
			return nil, usage.Errorf(c, "--env %s: %s", name, err)
		}
	}
	if spec.Constraints, err = flags.Pairs(c, "constraint", flags.SplitCommas(c.StringSlice("constraint"))); err != nil {
		return nil, err
	}
	if spec.Grants, err = parseGrants(c, c.StringSlice("capability")); err != nil {
		return nil, err
	}
	req := &startRequest{module: module, spec: spec, directories: directories}
	req.static, err = readStatic(c, spec)
	return req, err
}

// moduleAndArgs splits the words after a command into the module and the arguments of the guest.
// args is nil if there is no --.
func moduleAndArgs(c *cli.Context, command string, words []string) (module string, args []string, err error) {
	switch {
	case c.String("static") != "":
		return "", nil, noModule(c, words)
	case len(words) == 0 || words[0] == "":
		return "", nil, usage.Errorf(c, "MODULE is missing")
	case len(words) == 1:
		return words[0], nil, nil
	case words[1] == "--":
		return words[0], words[2:], nil
	}
	toGuest := fmt.Sprintf("to pass it to the guest, use `wasmatrix %s %s -- %s`", command, words[0], strings.Join(words[1:], " "))
	if !strings.HasPrefix(words[1], "-") {
		return "", nil, usage.Errorf(c, "unexpected argument %q; %s", words[1], toGuest)
	}
	name, _, _ := strings.Cut(strings.TrimLeft(words[1], "-"), "=")
	if command == "dev" && flags.OnlyForRun(c.App, name) {
		return "", nil, usage.Errorf(c, "%s is a flag of `wasmatrix run`, not of dev; %s", words[1], toGuest)
	}
	names := strings.TrimPrefix(command, c.Command.Name) + " " + words[0]
	right := flags.BeforeNames(c.Command, names, words[1:])
	return "", nil, usage.Errorf(c, "flag %q must come before the module%s; %s", words[1], right, toGuest)
}

// nameFor derives an instance name from a module: its hash, or the base name of its file without
// invalid characters.
func nameFor(module string) string {
	if isHash(module) {
		return "module-" + strings.TrimPrefix(module, hashPrefix)[:12]
	}
	base := strings.TrimSuffix(filepath.Base(module), filepath.Ext(module))
	name := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '-' || r == '_' {
			return r
		}
		return '-'
	}, base)
	name = strings.Trim(name[:min(len(name), 64)], ".-_")
	if name == "" {
		return "module"
	}
	return name
}

// instanceIDs returns new ids for the instances, or the one given with --instance-id.
func instanceIDs(c *cli.Context) ([]string, error) {
	count := c.Int("count")
	if count < 1 {
		return nil, usage.Errorf(c, "--count %d: must be at least 1", count)
	}
	if id := c.String("instance-id"); id != "" {
		if parsed, err := uuid.Parse(id); err != nil || parsed.String() != id {
			return nil, usage.Errorf(c, "--instance-id %q: must be a lower-case UUID", id)
		}
		if count != 1 {
			return nil, usage.Errorf(c, "--instance-id needs --count 1, not %d", count)
		}
		return []string{id}, nil
	}
	ids := make([]string, 0, min(count, 1000))
	for range count {
		id, err := uuid.NewV7()
		if err != nil {
			return nil, fmt.Errorf("create an instance id: %w", err)
		}
		ids = append(ids, id.String())
	}
	return ids, nil
}

// runDetached starts the instances and prints those that started, even if others failed.
func runDetached(ctx context.Context, c *client.Client, req *startRequest) error {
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
	noteOthers(ctx, c, req.spec.GetName(), len(started))
	if err := failureOf(failures, len(started)+len(failures)); err != nil {
		for _, f := range failures {
			if !c.IO.JSON && !strings.Contains(err.Error(), f.GetMessage()) { // err gives the most frequent reason
				c.IO.Note("instance %s did not start: %s (%s)", f.GetInstanceId(), f.GetMessage(), f.GetErrorCode())
			}
		}
		return err
	}
	return crashOf(started)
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
func noteAsked(c *client.Client, req *startRequest) {
	switch ids := strings.Join(req.ids, " "); {
	case !req.asked:
	case len(req.ids) == 1:
		c.IO.Note("the instance may start anyway; to stop it, run `wasmatrix stop %s`", ids)
	case len(req.ids) <= 10:
		c.IO.Note("the instances may start anyway; to stop them, run `wasmatrix stop %s`", ids)
	default:
		c.IO.Note("the instances may start anyway; `wasmatrix stop %s` stops all with this name", req.spec.GetName())
	}
}

// uploadAndStart starts the instances, and waits until each runs or has failed.
func uploadAndStart(
	ctx context.Context, c *client.Client, req *startRequest,
) (started []*pb.Instance, failures []*pb.StartFailure, err error) {
	if len(req.spec.GetSecrets()) > 0 { // an old leader would start the guests without them
		if _, err := c.FetchSecrets(ctx, ""); err != nil {
			return nil, nil, err
		}
	}
	uploads, holders, closeFiles, err := uploadRequest(ctx, c, req)
	if err != nil {
		return nil, nil, err
	}
	defer closeFiles()
	req.asked = true
	started, failures, err = startInstances(ctx, c, req, holders)
	if len(uploads) > 0 && err == nil && lacksModule(failures) {
		// No node that could pass the module or files on has them, so push them again.
		var more []*pb.Instance
		if holders, err = pushAll(ctx, c, uploads); err == nil {
			req.ids = idsOf(failures)
			more, failures, err = startInstances(ctx, c, req, holders)
			started = append(started, more...)
		}
	}
	if err != nil {
		err = withIDs(err, req.ids)
	}
	return started, failures, err
}

// uploadRequest makes sure that a node has the module and files of a request, and completes its
// spec. holders are the nodes known to have them. The caller must close the files.
func uploadRequest(
	ctx context.Context, c *client.Client, req *startRequest,
) (uploads []*moduleFile, holders []string, closeFiles func(), err error) {
	if isHashBeginning(req.module) {
		if req.module, err = wholeHash(ctx, c, req.module); err != nil {
			return nil, nil, nil, err
		}
	}
	req.spec.Name = cmp.Or(req.spec.Name, nameFor(cmp.Or(req.static, req.module)))
	req.spec.ModuleHash = req.module
	var module []*moduleFile // empty if only its hash is known, or if an update keeps the module
	if !isHash(req.module) && req.module != "" {
		file, err := openModuleOrStdin(c, req.module)
		if err != nil {
			return nil, nil, nil, err
		}
		req.spec.ModuleHash = file.hash
		module = append(module, file)
	}
	packed, err := packFiles(c, req)
	closeFiles = func() {
		for _, file := range module {
			_ = file.Close() // it was only read
		}
		closeAll(packed)
	}
	uploads = slices.Concat(module, packed)
	if err == nil {
		holders, err = ensureAll(ctx, c, uploads)
	}
	if err != nil {
		closeFiles()
	}
	return uploads, holders, closeFiles, err
}

// startInstances starts the instances in batches and waits for them.
func startInstances(
	ctx context.Context, c *client.Client, req *startRequest, holders []string,
) (started []*pb.Instance, failures []*pb.StartFailure, err error) {
	progress := watchStarts(ctx, c, req.ids)
	defer progress.close()
	for batch := range slices.Chunk(req.ids, rpc.PartLength(req.spec)) {
		resp, err := startBatch(ctx, c, &pb.StartInstanceRequest{Spec: req.spec, InstanceIds: batch, ModuleNodeIds: holders}, progress)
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

// runInstances starts the instances of a request and prints them. With --attach, it shows their
// output until they end instead.
func runInstances(ctx context.Context, c *client.Client, req *startRequest) error {
	if c.Bool("attach") {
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
