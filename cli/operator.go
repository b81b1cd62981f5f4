package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/cli/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func operatorCommand() *cli.Command {
	return &cli.Command{
		Name:      "operator",
		Usage:     "diagnose nodes and repair the quorum",
		ArgsUsage: "COMMAND",
		Subcommands: []*cli.Command{
			{
				Name:      "raft",
				Usage:     "inspect and change the Raft quorum",
				ArgsUsage: "COMMAND",
				Subcommands: []*cli.Command{
					{
						Name:      "ls",
						Usage:     "list the voters",
						ArgsUsage: " ",
						Description: "Shows the leader's view. Without a leader, it shows the view of the node at --addr, and a note says so.\n" +
							"BEHIND is the number of log entries that a voter is missing; it is empty if the voter doesn't answer.",
						Flags:  client.Flags(),
						Action: client.Action(listRaft),
					},
					{
						Name:      "remove",
						Usage:     "remove a dead voter from the quorum",
						ArgsUsage: "NODE",
						Description: "NODE is a name or an id. The cluster replaces dead voters automatically while another node can take over.\n" +
							"Use this command if it can't. It refuses to remove the leader, a voter that is alive, or one whose removal\n" +
							"would leave too few live voters. To go on with fewer hosts, use `wasmatrix node remove`.",
						Flags: client.Flags(
							&cli.BoolFlag{Name: "force", Usage: "remove the voter even if it is alive or the quorum may be lost"},
						),
						Action: client.Action(removeVoter),
					},
					{
						Name:        "transfer",
						Usage:       "transfer leadership to another voter",
						ArgsUsage:   " ",
						Description: "Returns once the new leader is elected.",
						Flags: client.Flags(
							&cli.StringFlag{
								Name: "to", Usage: "the new leader `NODE` (name or id)", DefaultText: "any voter", EnvVars: flags.Env("to"),
							},
						),
						Action: client.Action(transferLeadership),
					},
				},
			},
			snapshotCommand(),
			verifyCommand(),
			logLevelCommand(),
			debugCommand(),
			{
				Name:      "recover",
				Usage:     "create a new quorum after the old one is permanently lost",
				ArgsUsage: " ",
				Description: "Run it on the host of a surviving node: it doesn't work with a token from elsewhere. That node becomes the\n" +
					"only voter of a new quorum and keeps the metadata that it has. The cluster then adds more voters. Running\n" +
					"instances are not interrupted. Old voters that return join the new quorum.\n" +
					"The keys and the databases continue with their newest copy, on whichever node. If only they have lost their\n" +
					"quorum, only they are founded again.\n" +
					"The command fails while all groups have enough voters. Without --yes it only shows what it would do, and\n" +
					"what would be lost.",
				Flags: client.Flags(
					&cli.BoolFlag{Name: "yes", Usage: "create the quorum; confirms that the lost voters will not return"},
					&cli.BoolFlag{Name: "force", Usage: "continue even if another surviving node has newer metadata or doesn't answer"},
					&cli.StringFlag{
						Name: "snapshot", EnvVars: flags.Env("snapshot"),
						Usage: "take tokens and the key of the cluster's authority from this `FILE`; needed if the node never voted",
					},
				),
				Action: client.Action(recoverQuorum),
			},
		},
	}
}

func listRaft(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context); err != nil {
		return err
	}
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
	if _, err := usage.Exactly(c.Context); err != nil {
		return err
	}
	resp, err := client.Ask(ctx, c, c.Operator.TransferLeadership, &pb.TransferLeadershipRequest{To: c.String("to")})
	if err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, struct {
			NodeID string `json:"node_id"`
			Name   string `json:"name"`
			Term   uint64 `json:"term"`
		}{resp.GetLeaderId(), resp.GetLeaderName(), resp.GetTerm()})
	}
	_, err = fmt.Fprintf(c.IO.Out, "node %s is now the leader, in term %d\n", output.Clean(resp.GetLeaderName()), resp.GetTerm())
	return err
}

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
	if _, err := usage.Exactly(c.Context); err != nil {
		return err
	}
	req := &pb.RecoverQuorumRequest{DryRun: !c.Bool("yes"), Force: c.Bool("force")}
	if path := c.String("snapshot"); path != "" {
		saved, err := snapshot.ReadMetadata(path)
		if err != nil {
			return err
		}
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
