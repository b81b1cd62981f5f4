package cli

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	hashPrefix = "sha256:"
	// maxModule is the maximum size of a module.
	maxModule = 256 << 20
	// leastDigits is the minimum length of an abbreviated hash, so that a typo doesn't run another
	// module.
	leastDigits = 4
	// pushChunk is the number of module bytes in one message.
	pushChunk = 256 << 10
	// pushRate is the slowest network speed that a push allows for, in bytes per second. --timeout
	// is extended by the time that the module takes at this speed.
	pushRate = 1 << 20
)

var hashPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

func isHash(s string) bool { return hashPattern.MatchString(s) }

func moduleCommand() *cli.Command {
	return &cli.Command{
		Name:      "module",
		Usage:     "manage the modules that the cluster stores",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name:        "push",
				Usage:       "store a module in the cluster, so that you can run it by its hash",
				ArgsUsage:   "FILE",
				Description: "The module is stored on the node at --addr and on the voters. It is deleted an hour after its last use.",
				Flags:       client.Flags(),
				Action:      client.Action(pushModule),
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
				Usage:       "show details of a module, such as the imports and exports of a component",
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
		},
	}
}

func pushModule(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "FILE")
	if err != nil {
		return err
	}
	file, err := openModule(args[0])
	if err != nil {
		return err
	}
	defer file.Close()
	holders, err := pushFile(ctx, c, file)
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, struct {
			ModuleHash string   `json:"module_hash"`
			SizeBytes  int64    `json:"size_bytes"`
			NodeIDs    []string `json:"node_ids"`
		}{file.hash, file.size, append([]string{}, holders...)})
	}
	_, err = fmt.Fprintf(c.IO.Out, "%s  %s, on %d nodes\n", file.hash, output.Size(uint64(file.size)), len(holders))
	return err
}

// moduleFile is a module on the local disk, or a packed directory.
type moduleFile struct {
	*os.File

	hash  string
	size  int64
	shown string // its name for the user
}

// isHashBeginning reports whether s is an abbreviated hash and not the name of an existing file.
func isHashBeginning(s string) bool {
	digits, ok := strings.CutPrefix(s, hashPrefix)
	if !ok || len(digits) < leastDigits || len(digits) >= 64 || strings.Trim(digits, "0123456789abcdef") != "" {
		return false
	}
	_, err := os.Stat(s)
	return err != nil
}

// wholeHash returns the hash of the only module in the cluster that starts with beginning.
func wholeHash(ctx context.Context, c *client.Client, beginning string) (string, error) {
	resp, err := client.Ask(ctx, c, c.Catalog.ListCatalog, &pb.ListCatalogRequest{})
	if err != nil {
		return "", err
	}
	var found []string
	for _, m := range resp.GetModules() {
		if strings.HasPrefix(m.GetModule().GetModuleHash(), beginning) {
			found = append(found, m.GetModule().GetModuleHash())
		}
	}
	switch silent := resp.GetSilentNodes(); {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", rpc.Errorf(rpc.InvalidRequest, "%q matches %d modules (%s …); give more digits",
			beginning, len(found), strings.Join(found[:2], ", "))
	case len(silent) > 0:
		return "", rpc.Errorf(rpc.ModuleNotFound, "no module starts with %s, but %s did not answer; run `wasmatrix module ls`",
			beginning, strings.Join(silent, ", "))
	default:
		return "", rpc.Errorf(rpc.ModuleNotFound, "no module starts with %s; run `wasmatrix module ls`", beginning)
	}
}

// openModule opens a module's file and hashes it.
func openModule(path string) (_ *moduleFile, err error) {
	if strings.HasPrefix(path, hashPrefix) {
		if _, err := os.Stat(path); err != nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%q is not a hash: use sha256: and up to 64 lower-case hex digits", path)
		}
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "read the module: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
	if info, err := f.Stat(); err != nil || info.IsDir() {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is a directory, not a WebAssembly module", path)
	}
	sum := sha256.New()
	size, err := io.Copy(sum, io.LimitReader(f, maxModule+1))
	switch {
	case err != nil:
		return nil, rpc.Errorf(rpc.InvalidRequest, "read the module: %w", err)
	case size == 0:
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is empty, not a WebAssembly module", path)
	case size > maxModule:
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is larger than %s, the maximum size of a module", path, output.Size(maxModule))
	}
	return &moduleFile{File: f, hash: hashPrefix + hex.EncodeToString(sum.Sum(nil)), size: size, shown: filepath.Base(path)}, nil
}

// ensureFile makes sure that the node at --addr stores a module, and returns the nodes known to
// have it. If the module was already there, it returns none: then the voters have it too.
func ensureFile(ctx context.Context, c *client.Client, m *moduleFile) ([]string, error) {
	stat, err := client.Ask(ctx, c, c.Modules.StatModule, &pb.StatModuleRequest{ModuleHash: m.hash})
	if err != nil {
		return nil, err
	}
	if stat.GetPresent() {
		return nil, nil
	}
	return pushFile(ctx, c, m)
}

// pushFile uploads a module and returns the nodes that store it. After an interruption, the node
// resumes from what it has.
func pushFile(ctx context.Context, c *client.Client, m *moduleFile) (holders []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout+time.Duration(m.size)*time.Second/pushRate)
	defer cancel()
	progress := c.IO.Progress()
	defer progress.End()
	err = rpc.Retry(ctx, func(ctx context.Context) error {
		holders, err = pushOnce(ctx, c, m, progress)
		return err
	})
	return holders, err
}

func pushOnce(ctx context.Context, c *client.Client, m *moduleFile, progress *output.Progress) ([]string, error) {
	if _, err := m.Seek(0, io.SeekStart); err != nil {
		return nil, fmt.Errorf("read the module: %w", err)
	}
	stream, err := c.Modules.PushModule(ctx)
	if err != nil {
		return nil, err
	}
	message := &pb.PushModuleRequest{ModuleHash: m.hash, SizeBytes: uint64(m.size)}
	for left := m.size; left > 0; {
		chunk := make([]byte, min(left, pushChunk)) // gRPC may keep a reference
		if _, err := io.ReadFull(m, chunk); err != nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "read the module, which changed during the upload: %w", err)
		}
		left -= int64(len(chunk))
		message.Chunk = chunk
		if err := stream.Send(message); errors.Is(err, io.EOF) {
			break // the node has already answered: it has all it needs, or failed
		} else if err != nil {
			return nil, err
		}
		message = &pb.PushModuleRequest{}
		sent := m.size - left
		progress.Show("pushing %s: %s of %s (%d%%)",
			m.shown, output.Size(uint64(sent)), output.Size(uint64(m.size)), 100*sent/m.size)
	}
	resp, err := stream.CloseAndRecv()
	return resp.GetNodeIds(), err
}

func listModules(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context); err != nil {
		return err
	}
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

func inspectModule(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "HASH")
	if err != nil {
		return err
	}
	hash, err := wholeHash(ctx, c, hashPrefix+strings.TrimPrefix(args[0], hashPrefix))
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

// compareAges sorts older modules first. Modules without a time come before all others.
func compareAges(a, b *time.Time) int {
	var zero time.Time
	return cmp.Or(a, &zero).Compare(*cmp.Or(b, &zero))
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
