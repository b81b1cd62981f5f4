package rig

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// query makes the call of a command that only reads, and returns what the command would print.
// Waits repeat a few such commands thousands of times, and each start of the binary takes 30 ms of
// CPU time.
type query func(ctx context.Context, control pb.ControlPlaneServiceClient) (any, error)

// ask is like TryJSON, but uses the query in place of the command. Without a query, and for another
// version of the client, it runs the command. An empty timeout is that of commands.
func (n *Node) ask(into any, q query, timeout string, args ...string) error {
	n.t.Helper()
	if p := n.installed(); q == nil || p.Client != p.built {
		if timeout != "" {
			args = append(args, "--timeout", timeout)
		}
		return n.TryJSON(into, args...)
	}
	limit, err := time.ParseDuration(cmp.Or(timeout, os.Getenv("WASMATRIX_TIMEOUT"), "10s"))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	// A new connection to the socket is cheap, and has no back-off from before a restart of the node.
	conn, err := rpc.Dial(n.Addr(), nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	answer, err := q(ctx, pb.NewControlPlaneServiceClient(conn))
	if err != nil {
		reported := &Error{}
		if err := throughJSON(reported, api.FromError(err)); err != nil {
			return err
		}
		return fmt.Errorf("%s: %w", strings.Join(args, " "), reported)
	}
	return throughJSON(into, answer)
}

func throughJSON(into, from any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

func queryStatus(ctx context.Context, control pb.ControlPlaneServiceClient) (any, error) {
	resp, err := rpc.Ask(rpc.AcceptCopy(ctx), commandDeadline, control.GetClusterStatus, &pb.GetClusterStatusRequest{})
	if err != nil {
		return nil, err
	}
	if resp.GetCopy() != nil {
		return nil, rpc.Errorf(rpc.NoLeader, "the cluster has no leader")
	}
	return api.FromStatus(resp), nil
}

func queryMembers(ctx context.Context, control pb.ControlPlaneServiceClient) (any, error) {
	resp, err := rpc.Ask(ctx, commandDeadline, control.ListMembers, &pb.ListMembersRequest{})
	return api.FromMembers(resp.GetMembers()), err
}

func queryInstance(ref string) query {
	return func(ctx context.Context, control pb.ControlPlaneServiceClient) (any, error) {
		resp, err := rpc.Ask(rpc.AcceptCopy(ctx), commandDeadline, control.QueryInstance, &pb.QueryInstanceRequest{Ref: ref})
		if err != nil {
			return nil, err
		}
		return api.FromInstance(resp.GetInstance()), nil
	}
}

// queryInstances returns the query for ps without flags or with only --name, and otherwise nil.
func queryInstances(flags []string) query {
	req := &pb.ListInstancesRequest{}
	req.Sort, _ = api.SortNamed("created")
	if len(flags) == 2 && flags[0] == "--name" {
		req.Name = flags[1]
	} else if len(flags) > 0 {
		return nil
	}
	return func(ctx context.Context, control pb.ControlPlaneServiceClient) (any, error) {
		var list *api.List
		err := rpc.Retry(rpc.AcceptCopy(ctx), func(ctx context.Context) error {
			stream, err := control.ListInstances(ctx, req)
			if err == nil {
				list, err = api.ReadList(stream)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		return api.FromInstances(list.Instances), nil
	}
}
