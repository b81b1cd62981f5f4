package client

import (
	"context"
	"fmt"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Query marks an action that changes nothing. While there is no leader, a voter may answer its
// calls from a copy of the records.
func Query(do func(ctx context.Context, c *Client) error) func(ctx context.Context, c *Client) error {
	return func(ctx context.Context, c *Client) error { return do(rpc.AcceptCopy(ctx), c) }
}

// mostSilent limits how many silent nodes a note names.
const mostSilent = 5

// NoteCopy says how old an answer is if there is no leader.
func (c *Client) NoteCopy(from *pb.Copy) {
	if from == nil {
		return
	}
	silent := from.GetSilentNodes()
	var ages []string
	for _, n := range silent[:min(len(silent), mostSilent)] {
		if n.GetSilentFor() == nil {
			ages = append(ages, "missing for "+n.GetName())
		} else {
			ages = append(ages, output.Lasted(n.GetSilentFor().AsDuration())+" old for "+n.GetName())
		}
	}
	if rest := len(silent) - len(ages); rest > 0 {
		ages = append(ages, fmt.Sprintf("and outdated for %d other nodes", rest))
	}
	if ages == nil {
		ages = []string{"up to date"}
	}
	c.IO.Note("there has been no leader for %s, so node %s answers from its copy of the records, which is %s",
		output.Lasted(from.GetLeaderlessFor().AsDuration()), from.GetNodeName(), strings.Join(ages, ", "))
}
