package spec

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Flags returns the flags that describe the instances to run.
func Flags() []cli.Flag {
	return slices.Concat([]cli.Flag{
		&cli.StringFlag{Name: "name", Usage: "`NAME` of the instances", DefaultText: "the module's"},
		&cli.GenericFlag{Name: "count", Value: flags.Whole(1), Usage: "run `N` instances", EnvVars: flags.Env("count")},
		&cli.StringFlag{
			Name: "restart", Value: "on-failure", EnvVars: flags.Env("restart"),
			Usage: "restart `POLICY`: never, always or on-failure",
		},
		&cli.StringFlag{
			Name: "on-partition", Value: "keep", EnvVars: flags.Env("on-partition"),
			Usage: "`WHAT` to do when the node loses contact with the leader: keep running, or stop before a replacement may " +
				"start; schedules and long-running processes default to stop",
		},
		&cli.GenericFlag{
			Name: "max-retries", Value: flags.Natural(), EnvVars: flags.Env("max-retries"),
			Usage: "give up after `N` restarts in a row; 0 means no limit",
		},
		&cli.GenericFlag{
			Name: "backoff", Value: flags.Duration(time.Second), EnvVars: flags.Env("backoff"),
			Usage: "wait this `TIME` before the first restart, and double the delay for each further restart, up to a minute",
		},
		&cli.StringSliceFlag{
			Name: "env", EnvVars: flags.Env("env"),
			Usage: "set the environment variable `K=V` for the guest; K=@FILE reads the value from a file; repeatable",
		},
		secretFlag(),
		&cli.StringFlag{Name: "memory", Value: "64MiB", EnvVars: flags.Env("memory"),
			Usage: "limit the memory of each instance to `SIZE`; nodes reserve the memory only if you set this limit"},
		&cli.StringSliceFlag{
			Name: "constraint", EnvVars: flags.Env("constraint"),
			Usage: "run only on nodes with the label `K=V`; repeatable or comma-separated",
		},
		&cli.StringSliceFlag{
			Name: "capability", EnvVars: flags.Env("capability"),
			Usage: "grant permissions for a provider, as `ID=PERM[,PERM...]`; repeatable; see wasmatrix capability grant --help",
		},
	}, processFlags(), filesFlags(), httpFlags(), ruleFlags(), staticFlags(), []cli.Flag{objectsFlag(), scheduleFlag()},
		workerFlags(), limitFlags())
}

// Request describes the instances to start.
type Request struct {
	Module string // as the user gave it
	Spec   *pb.InstanceSpec
	IDs    []string
	// Directories are packed into the spec's files.
	Directories []Directory
	Project     string           // the directory of a Node.js project, or ""
	OmitDev     bool             // the project lacks the packages for development
	Static      string           // the directory that is packed in place of a module, or ""
	Private     []string         // files and directories that must not be served, if Static contains them
	Timeless    bool             // directories are packed without the times of their files
	Updated     *pb.InstanceSpec // decides how a program is built for an update; else nil
	Owner       *pb.InstanceSpec // has the settings of the process whose volume a release step uses; else nil
	Migrated    bool             // the app has migrations for its database
	AutoProcess bool             // the module is a Go server, which has become a process by default
	Asked       bool             // the cluster was asked to start the instances
}

// ForRun converts the flags and arguments of run or dev into a request.
func ForRun(c *cli.Context) (*Request, error) {
	req, err := Read(c, c.Command.Name, c.Args().Slice())
	if err != nil {
		return nil, err
	}
	clusterDecides := fact.KindOf(req.Spec) != fact.Command
	if c.Bool("attach") && !c.IsSet("restart") && !clusterDecides {
		req.Spec.RestartPolicy.PolicyType = pb.PolicyType_POLICY_TYPE_NEVER
	}
	if err := ChooseVolume(c, req.Spec); err != nil {
		return nil, err
	}
	if req.IDs, err = instanceIDs(c); err != nil {
		return nil, err
	}
	if err := req.checkCopies(len(req.IDs)); err != nil {
		return nil, usage.Errorf(c, "%s", err)
	}
	return req, nil
}

var policies = map[string]pb.PolicyType{
	"never":      pb.PolicyType_POLICY_TYPE_NEVER,
	"always":     pb.PolicyType_POLICY_TYPE_ALWAYS,
	"on-failure": pb.PolicyType_POLICY_TYPE_ON_FAILURE,
}

// Read converts [Flags], the module and the arguments after command into a request without
// ids.
func Read(c *cli.Context, command string, words []string) (*Request, error) {
	module, args, err := moduleAndArgs(c, command, words)
	if err != nil {
		return nil, err
	}
	autoProcess, err := chooseProcess(c, module)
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
	if !c.IsSet("memory") {
		spec.MemoryLimitBytes = 0 // the cluster reserves a stated limit, but not its default
	}
	scratch, err := flags.Size(c, "scratch")
	if err != nil {
		return nil, err
	}
	spec.ScratchLimitBytes = &scratch
	directories, err := ParseFiles(c)
	if err != nil {
		return nil, err
	}
	for _, read := range []func(*cli.Context, *pb.InstanceSpec) error{
		readLimits, readRoutes, readRules, readSchedule, readWorker, readSecrets, readProcess, readObjects,
	} {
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
	if spec.Grants, err = ParseGrants(c, c.StringSlice("capability")); err != nil {
		return nil, err
	}
	req := &Request{Module: module, Spec: spec, Directories: directories, OmitDev: c.Bool("omit-dev"), AutoProcess: autoProcess}
	if req.Project, err = readProject(c); err != nil {
		return nil, err
	}
	req.Static, err = readStatic(c, spec)
	return req, err
}

// moduleAndArgs splits the words after a command into the module and the arguments of the guest.
// args is nil if there is no --.
func moduleAndArgs(c *cli.Context, command string, words []string) (module string, args []string, err error) {
	switch {
	case c.String("static") != "":
		return "", nil, noModule(c, words)
	case c.String("redirect") != "" && len(words) > 0:
		return "", nil, usage.Errorf(c, "unexpected argument %q: --redirect answers all requests itself, without a module", words[0])
	case c.String("redirect") != "":
		return "", nil, nil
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

// HasModule reports whether the flags describe instances that run a module.
func HasModule(c *cli.Context) bool { return c.String("static") == "" && c.String("redirect") == "" }

// warn tells the user about a value that is valid, but probably doesn't do what it is meant to.
func warn(c *cli.Context, format string, args ...any) {
	output.IO{Err: c.App.ErrWriter}.Note(format, args...)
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

func secretFlag() cli.Flag {
	return &cli.StringSliceFlag{
		Name: "secret", EnvVars: flags.Env("secret"),
		Usage: "give the guest a secret as an environment variable, as `VARIABLE=NAME`; repeatable; see wasmatrix secret set --help",
	}
}

// readSecrets copies --secret into a spec. An empty value stands for none, so that an update can
// remove the last one.
func readSecrets(c *cli.Context, spec *pb.InstanceSpec) (err error) {
	spec.Secrets, err = flags.Pairs(c, "secret", flags.SplitCommas(c.StringSlice("secret")))
	return err
}

// ParseGrants parses arguments of the form ID=PERM[,PERM...].
func ParseGrants(c *cli.Context, words []string) ([]*pb.Grant, error) {
	grants := make([]*pb.Grant, 0, len(words))
	for _, word := range words {
		g, err := capability.ParseGrant(word)
		if err != nil {
			return nil, usage.Errorf(c, "%s", err)
		}
		grants = append(grants, g)
	}
	return grants, nil
}
