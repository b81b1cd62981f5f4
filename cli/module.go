package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/oci"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func moduleCommand() *cli.Command {
	return &cli.Command{
		Name:      "module",
		Usage:     "manage the modules that the cluster stores",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name:      "push",
				Usage:     "upload a module to the cluster or to an OCI registry",
				ArgsUsage: "FILE [IMAGE]",
				Description: "The module is stored on the node at --addr and on the voters, so that you can run it by its hash. It is\n" +
					"deleted an hour after its last use.\n\n" +
					"With IMAGE, which is REGISTRY/REPOSITORY:TAG, the module is stored there instead, and no cluster is needed.\n" +
					"The command prints IMAGE with its digest. Credentials come from `docker login`.\n\n" +
					"    wasmatrix module push hello.wasm\n" +
					"    wasmatrix module push hello.wasm ghcr.io/example/hello:1.2",
				Flags: client.Flags(&cli.BoolFlag{
					Name: "process", EnvVars: flags.Env("process"),
					Usage: "build source code for a long-running process; a Go server needs this flag, with false for a pool",
				}),
				Action: client.Action(pushModule),
			},
			{
				Name:      "ls",
				Usage:     "list the modules in the cluster",
				ArgsUsage: " ",
				Description: "KIND is module, handler (a module that answers HTTP requests), component or files. NODES lists\n" +
					"the nodes that store it, and INSTANCES counts the live instances that use it. NODES is empty if none\n" +
					"of the nodes that answered has it. A terminal shows shortened hashes; pipes and JSON get full ones.",
				Flags:  client.Flags(flags.IDs()),
				Action: client.Action(listModules),
			},
			{
				Name:        "inspect",
				Usage:       "show module details, such as a component's imports and exports",
				ArgsUsage:   "HASH",
				Description: "HASH is the module's hash or its first digits, with or without sha256:.",
				Flags:       client.Flags(),
				Action:      client.Action(inspectModule),
			},
			{
				Name:      "rm",
				Usage:     "remove a module from all nodes",
				ArgsUsage: "HASH",
				Description: "HASH is the module's hash or its first digits, with or without sha256:. A module can't be removed while an\n" +
					"instance uses it, or has used it in the last hour. Unused modules are deleted automatically after an hour.",
				Flags:  client.Flags(),
				Action: client.Action(removeModule),
			},
			modulePullCommand(),
		},
	}
}

func pushModule(ctx context.Context, c *client.Client) error {
	if c.Args().Len() > 1 {
		return pushToRegistry(ctx, c)
	}
	args, err := usage.Exactly(c.Context, "FILE")
	if err != nil {
		return err
	}
	if oci.Is(args[0]) {
		return usage.Errorf(c.Context, "%s is an image; to push to it, give a FILE first, and to copy it to the cluster, "+
			"use `wasmatrix module pull`", args[0])
	}
	file, err := upload.OpenOrBuild(ctx, c, args[0])
	if err != nil {
		return err
	}
	defer file.Close()
	return storeModule(ctx, c, file)
}

// storeModule sends a module to the cluster, and prints its hash.
func storeModule(ctx context.Context, c *client.Client, file *upload.File) error {
	holders, err := upload.Push(ctx, c, file)
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, struct {
			ModuleHash string   `json:"module_hash"`
			SizeBytes  int64    `json:"size_bytes"`
			NodeIDs    []string `json:"node_ids"`
			Image      string   `json:"image,omitempty"`
		}{file.Hash, file.Size, append([]string{}, holders...), file.Origin().GetImage()})
	}
	_, err = fmt.Fprintf(c.IO.Out, "%s  %s, on %d nodes\n", file.Hash, output.Size(uint64(file.Size)), len(holders))
	return err
}

func listModules(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.Catalog.ListCatalog, &pb.ListCatalogRequest{})
	if err != nil {
		return err
	}
	if silent := resp.GetSilentNodes(); len(silent) > 0 {
		c.IO.Note("no answer from %s: modules that only they store are missing", strings.Join(silent, ", "))
	}
	modules := make([]api.Module, 0, len(resp.GetModules()))
	for _, m := range resp.GetModules() {
		modules = append(modules, api.FromModule(m))
	}
	slices.SortStableFunc(modules, func(a, b api.Module) int { return compareAges(a.StoredAt, b.StoredAt) })
	if c.IO.JSON {
		return output.JSON(c.IO.Out, modules)
	}
	if c.OnlyIDs() {
		return output.IDs(c.IO.Out, modules, func(m api.Module) string { return m.ModuleHash }, output.ShortestHash)
	}
	return view.ModuleTable(c.IO.Out, modules, time.Now())
}

// compareAges sorts older modules first. Modules without a time come before all others.
func compareAges(a, b *time.Time) int {
	var zero time.Time
	return cmp.Or(a, &zero).Compare(*cmp.Or(b, &zero))
}

func inspectModule(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "HASH")
	if err != nil {
		return err
	}
	hash, err := upload.WholeHash(ctx, c, upload.HashPrefix+strings.TrimPrefix(args[0], upload.HashPrefix))
	if err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Catalog.ListCatalog, &pb.ListCatalogRequest{})
	if err != nil {
		return err
	}
	for _, listed := range resp.GetModules() {
		if listed.GetModule().GetModuleHash() != hash {
			continue
		}
		m := api.FromModule(listed)
		if c.IO.JSON {
			return output.JSON(c.IO.Out, m)
		}
		all := []output.Field{
			{Name: "module", Value: m.ModuleHash}, {Name: "kind", Value: m.Kind}, {Name: "size", Value: output.Size(m.SizeBytes)},
			{Name: "stored", Value: output.Moment(m.StoredAt)},
			{Name: "nodes", Value: strings.Join(m.Nodes, ", ")},
			{Name: "instances", Value: fmt.Sprintf("%d, of which %d are live", m.Instances, m.LiveInstances)},
		}
		for _, name := range m.Imports {
			all = append(all, output.Field{Name: "import", Value: name})
		}
		for _, name := range m.Exports {
			all = append(all, output.Field{Name: "export", Value: name})
		}
		return output.Fields(c.IO.Out, all)
	}
	return rpc.Errorf(rpc.ModuleNotFound, "module %s has just been removed", hash)
}

// removed is the JSON output of module rm.
type removed struct {
	ModuleHash string          `json:"module_hash"`
	Nodes      []string        `json:"nodes"`
	Failures   []removeFailure `json:"failures"`
}

type removeFailure struct {
	Node      string `json:"node"`
	ErrorCode string `json:"error_code"`
	Message   string `json:"message"`
}

// removeModule removes a module from all nodes. An unreachable node is not an error, because it
// deletes the module itself after it returns.
func removeModule(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "HASH")
	if err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Catalog.RemoveModule, &pb.RemoveModuleRequest{Ref: args[0]})
	if err != nil {
		return err
	}
	var failed error
	for _, f := range resp.GetFailures() {
		switch code := rpc.Code(f.GetErrorCode()); code {
		case rpc.CommunicationFailure, rpc.Timeout:
			c.IO.Note("can't reach node %s (%s); it deletes the module an hour after it returns", f.GetNodeName(), f.GetMessage())
		default:
			c.IO.Note("node %s could not remove the module: %s", f.GetNodeName(), f.GetMessage())
			failed = rpc.Errorf(code, "module %s is still on node %s: %s", resp.GetModuleHash(), f.GetNodeName(), f.GetMessage())
		}
	}
	if err := printRemoved(c, resp); err != nil {
		return err
	}
	return failed
}

func printRemoved(c *client.Client, resp *pb.RemoveModuleResponse) error {
	if c.IO.JSON {
		answer := removed{
			ModuleHash: resp.GetModuleHash(), Nodes: append([]string{}, resp.GetNodeNames()...), Failures: []removeFailure{},
		}
		for _, f := range resp.GetFailures() {
			answer.Failures = append(answer.Failures, removeFailure{f.GetNodeName(), f.GetErrorCode(), f.GetMessage()})
		}
		return output.JSON(c.IO.Out, answer)
	}
	nodes := cmp.Or(strings.Join(resp.GetNodeNames(), ", "), "no node")
	_, err := fmt.Fprintf(c.IO.Out, "%s  removed from %s\n", output.Clean(resp.GetModuleHash()), output.Clean(nodes))
	return err
}
