package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func listRaft(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.Operator.ListRaft, &pb.ListRaftRequest{})
	if err != nil {
		return err
	}
	st := resp.GetState()
	if !st.GetLeads() {
		c.IO.Note("there is no leader; this is the view of node %s, up to index %d in term %d of quorum %d",
			st.GetNodeName(), st.GetLastIndex(), st.GetTerm(), st.GetQuorumGeneration())
	}
	if len(resp.GetServers()) == 0 {
		c.IO.Note("node %s is not a voter and knows none; ask another node", st.GetNodeName())
	}
	servers := make([]view.RaftServer, 0, len(resp.GetServers()))
	for _, s := range resp.GetServers() {
		servers = append(servers, view.RaftServerOf(s))
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, servers)
	}
	return view.RaftTable(c.IO.Out, servers, st.GetLastIndex())
}

func removeVoter(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "NODE")
	if err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Operator.RemoveVoter, &pb.RemoveVoterRequest{Node: args[0], Force: c.Bool("force")})
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, map[string]string{"node_id": resp.GetNodeId(), "name": resp.GetName()})
	}
	_, err = fmt.Fprintf(c.IO.Out, "node %s is no longer a voter\n", output.Clean(cmp.Or(resp.GetName(), resp.GetNodeId())))
	return err
}

func transferLeadership(ctx context.Context, c *client.Client) error {
	resp, err := client.Ask(ctx, c, c.Operator.TransferLeadership, &pb.TransferLeadershipRequest{
		To: c.String("to"), AllGroups: !c.Bool("metadata-only"),
	})
	if err != nil {
		return err
	}
	groups := resp.GetGroups()
	for _, note := range resp.GetNotes() {
		c.IO.Note("%s", output.Clean(note))
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, struct {
			NodeID string   `json:"node_id"`
			Name   string   `json:"name"`
			Term   uint64   `json:"term"`
			Groups []string `json:"groups"`
		}{resp.GetLeaderId(), resp.GetLeaderName(), resp.GetTerm(), groups})
	}
	_, err = fmt.Fprintf(c.IO.Out, "node %s is now the leader, in term %d\n", output.Clean(resp.GetLeaderName()), resp.GetTerm())
	return err
}
