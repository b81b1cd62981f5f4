package debug

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/events"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// maxNodeFiles bounds how much one node may send. A busy node sends a few megabytes.
const maxNodeFiles = 256 << 20

// debugBundle is the JSON output of operator debug.
type debugBundle struct {
	File      string   `json:"file"`
	SizeBytes int64    `json:"size_bytes"`
	Nodes     []string `json:"nodes"`
	Errors    []string `json:"errors"`
}

// Collect writes the archive, as the flags of `wasmatrix operator debug` describe it.
func Collect(ctx context.Context, c *client.Client) error {
	d := c.Duration("duration")
	if d < 0 || d > time.Minute {
		return usage.Errorf(c.Context, "--duration %s: must be between 0s and 1m", d)
	}
	now := time.Now().UTC()
	name := "wasmatrix-debug-" + now.Format("20060102-150405")
	path := c.String("file")
	path = cmp.Or(path, name+".tar.gz")
	nodes, err := c.NodesMeant(ctx)
	if err != nil { // a cluster that can't list its nodes needs a bug report most
		c.IO.Note("can't list the nodes, so only the one at --addr is included: %s", err)
		nodes = []string{""}
	}
	out, err := newBundle(path, name)
	if err != nil {
		return err
	}
	defer out.file.Discard()
	clusterFiles(ctx, c, out)
	errs := client.ForEachNode(nodes, func(_ int, node string) error {
		req := &pb.CollectDebugRequest{Node: node, WithGuestData: c.Bool("with-guest-data")}
		if d > 0 {
			req.CpuFor = durationpb.New(d)
		}
		return nodeFiles(ctx, c, out, req, d)
	})
	if len(out.nodes) == 0 {
		return errs[0]
	}
	for i, err := range errs {
		if err != nil {
			out.fail("node %s: %s", nodes[i], rpc.FromError(err).Message)
		}
	}
	size, err := out.finish(readme(name, now, c.Bool("with-guest-data")))
	if err != nil {
		return err
	}
	slices.Sort(out.nodes)
	made := debugBundle{File: path, SizeBytes: size, Nodes: out.nodes, Errors: append([]string{}, out.errs...)}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, made)
	}
	for _, e := range made.Errors {
		c.IO.Note("missing: %s", e)
	}
	_, err = fmt.Fprintf(c.IO.Out, "%s  %s, from %s\n", output.Clean(path), output.Size(uint64(size)),
		output.Clean(strings.Join(made.Nodes, ", ")))
	return err
}

// clusterFiles adds the state of the cluster, as far as it is available.
func clusterFiles(ctx context.Context, c *client.Client, out *bundle) {
	put := func(file string, get func(ctx context.Context) (any, error)) {
		ctx, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		shape, err := get(ctx)
		if err == nil {
			err = out.addJSON("cluster/"+file, shape)
		}
		if err != nil {
			out.fail("cluster/%s: %s", file, rpc.FromError(err).Message)
		}
	}
	put("status.json", func(ctx context.Context) (any, error) {
		resp, err := c.Control.GetClusterStatus(ctx, &pb.GetClusterStatusRequest{})
		return api.FromStatus(resp), err
	})
	put("members.json", func(ctx context.Context) (any, error) {
		resp, err := c.Control.ListMembers(ctx, &pb.ListMembersRequest{})
		return api.FromMembers(resp.GetMembers()), err
	})
	put("raft.json", func(ctx context.Context) (any, error) {
		resp, err := c.Operator.ListRaft(ctx, &pb.ListRaftRequest{})
		servers := []view.RaftServer{}
		for _, s := range resp.GetServers() {
			servers = append(servers, view.RaftServerOf(s))
		}
		return servers, err
	})
	put("providers.json", func(ctx context.Context) (any, error) {
		resp, err := c.Providers.ListProviders(ctx, &pb.ListProvidersRequest{})
		return api.FromProviders(resp.GetProviders()), err
	})
	put("instances.json", func(ctx context.Context) (any, error) {
		all, err := allInstances(ctx, c)
		if !c.Bool("with-guest-data") {
			for i := range all {
				all[i].Args = nil
			}
		}
		return all, err
	})
	put("events.json", func(ctx context.Context) (any, error) {
		past := []api.Event{}
		_, err := events.Watch(ctx, c, &pb.WatchEventsRequest{}, func(e *pb.Event) error {
			past = append(past, api.FromEvent(e))
			return nil
		})
		return past, err
	})
}

func allInstances(ctx context.Context, c *client.Client) ([]api.Instance, error) {
	all := []api.Instance{}
	for page, err := range rpc.Messages(c.Control.ListInstances(ctx, &pb.ListInstancesRequest{All: true})) {
		if err != nil {
			return all, err
		}
		all = append(all, api.FromInstances(page.GetInstances())...)
	}
	return all, nil
}

// plainName matches valid names of nodes and their files. Others could place a file outside of its
// directory.
var plainName = regexp.MustCompile(`^[A-Za-z0-9_-][A-Za-z0-9._-]*$`)

// nodeFiles adds the files that one node sends. After an error, it keeps those that have arrived.
func nodeFiles(ctx context.Context, c *client.Client, out *bundle, req *pb.CollectDebugRequest, watched time.Duration) error {
	if c.IsSet("timeout") {
		ctx, cancel := context.WithTimeout(ctx, watched+c.Timeout)
		defer cancel()
		return receiveFiles(ctx, c, out, req)
	}
	return stall.Do(ctx, watched+c.Timeout, func(ctx context.Context) error { return receiveFiles(ctx, c, out, req) })
}

func receiveFiles(ctx context.Context, c *client.Client, out *bundle, req *pb.CollectDebugRequest) error {
	stream, err := c.Operator.CollectDebug(ctx, req)
	if err != nil {
		return err
	}
	var name string
	var files []string // in order of arrival
	content := map[string][]byte{}
	total := 0
	for err == nil {
		var piece *pb.CollectDebugResponse
		if piece, err = stream.Recv(); err != nil {
			break
		}
		stall.Progress(ctx)
		if name, total = piece.GetNodeName(), total+len(piece.GetData()); total > maxNodeFiles {
			err = fmt.Errorf("it sent more than %s", output.Size(maxNodeFiles))
			break
		}
		file := piece.GetFile()
		if !plainName.MatchString(name) || !plainName.MatchString(file) {
			err = fmt.Errorf("it sent an invalid node or file name: %q, %q", name, file)
			break
		}
		if _, begun := content[file]; !begun {
			files = append(files, file)
		}
		content[file] = append(content[file], piece.GetData()...)
		if piece.GetError() != "" {
			out.fail("nodes/%s/%s: %s", name, file, piece.GetError())
		}
	}
	for _, file := range files {
		if addErr := out.add(filepath.ToSlash(filepath.Join("nodes", name, file)), content[file]); addErr != nil {
			return addErr
		}
	}
	if len(files) > 0 {
		out.answered(name)
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
