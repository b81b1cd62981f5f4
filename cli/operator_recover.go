package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// recovered is the JSON output of operator recover.
type recovered struct {
	NodeID     string   `json:"node_id"`
	Name       string   `json:"name"`
	Generation uint64   `json:"quorum_generation"`
	Term       uint64   `json:"term"` // 0 unless done
	LastIndex  uint64   `json:"last_index"`
	GivenUp    []string `json:"given_up"`
	Survivors  []string `json:"survivors"`
	Done       bool     `json:"done"`
	// Without the metadata among them, the fields above are empty, except for Done.
	Groups []recoveredGroup `json:"groups"`
}

// recoveredGroup is a Raft group that operator recover founds again.
type recoveredGroup struct {
	Group     string `json:"group"`
	Node      string `json:"node"` // whose copy is kept
	LastIndex uint64 `json:"last_index"`
	Loss      string `json:"loss"`
}

func recoverQuorum(ctx context.Context, c *client.Client) error {
	req := &pb.RecoverQuorumRequest{DryRun: !c.Bool("yes"), Force: c.Bool("force")}
	if path := c.String("snapshot"); path != "" {
		saved, rest, err := snapshot.OpenMetadata(ctx, snapshot.SourceOf(c.Context, path))
		if err != nil {
			return err
		}
		defer rest.Close()
		req.Security = saved.GetSecurity()
	}
	// This call is not retried. If the answer is lost, `raft ls` shows the result, while a second
	// call would be refused.
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	resp, err := c.Operator.RecoverQuorum(ctx, req)
	if err != nil {
		return err
	}
	shape := recovered{
		NodeID: resp.GetFounderId(), Name: resp.GetFounderName(),
		Generation: resp.GetGeneration(), Term: resp.GetTerm(), LastIndex: resp.GetLastIndex(),
		GivenUp: append([]string{}, resp.GetGivenUp()...), Survivors: append([]string{}, resp.GetSurvivors()...), Done: c.Bool("yes"),
		Groups: []recoveredGroup{},
	}
	for _, g := range resp.GetGroups() {
		shape.Groups = append(shape.Groups, recoveredGroup{g.GetGroup(), g.GetFounderName(), g.GetLastIndex(), g.GetLoss()})
	}
	if c.IO.JSON {
		err = output.JSON(c.IO.Out, shape)
	} else {
		err = recoveredFields(c.IO.Out, shape)
	}
	if err == nil && !shape.Done {
		err = rpc.Errorf(rpc.InvalidRequest, "nothing was changed; make sure that the lost voters will not return, then add --yes")
	}
	return err
}

func recoveredFields(w io.Writer, r recovered) error {
	var groups []output.Field
	for _, g := range r.Groups {
		kept := fmt.Sprintf("the copy of %s, up to index %d", g.Node, g.LastIndex)
		if g.LastIndex == 0 {
			kept = "no node has a copy"
		}
		groups = append(groups, output.Field{Name: g.Group, Value: kept + "; lost: " + g.Loss})
	}
	if r.NodeID == "" {
		return output.Fields(w, groups)
	}
	starts := fmt.Sprintf("metadata of %s, up to index %d", r.Name, r.LastIndex)
	if r.LastIndex == 0 {
		starts = fmt.Sprintf("only the cluster id: %s was never a voter; restore a snapshot to get the metadata back", r.Name)
	}
	term := ""
	if r.Done {
		term = fmt.Sprint(r.Term)
	}
	return output.Fields(w, append([]output.Field{
		{Name: "new quorum", Value: fmt.Sprintf("number %d, created by %s", r.Generation, r.Name)},
		{Name: "starts with", Value: starts},
		{Name: "lost voters", Value: strings.Join(r.GivenUp, ", ")},
		{Name: "survivors", Value: strings.Join(r.Survivors, ", ")},
		{Name: "term", Value: term},
	}, groups...))
}
