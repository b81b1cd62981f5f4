package leadership

import (
	"context"
	"errors"
	"slices"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// FenceFor returns the fence that an order to a node carries.
func (t *Term) FenceFor(nodeID string) *pb.Fence {
	node, _ := t.FSM.Node(nodeID)
	return &pb.Fence{
		Term: t.Fence.GetTerm(), LeaderId: t.Fence.GetLeaderId(), LeaderAddr: t.Fence.GetLeaderAddr(),
		NodeEpoch: node.GetEpoch(), VoterIds: t.Cluster.Voters(),
	}
}

var errVotersChanged = errors.New("the voters changed during the order")

// Witnessed sends an order that the agent answers once most voters know the result. If the voters
// change before that, it repeats the order with the new ones, because a former voter may never
// answer. Agents treat a repeated order like the first one.
func Witnessed[R any](ctx context.Context, t *Term, nodeID string,
	send func(context.Context, *pb.Fence) (R, error)) (R, error) {
	for {
		fence := t.FenceFor(nodeID)
		sending, cancel := context.WithCancelCause(ctx)
		go func() {
			if t.awaitOtherVoters(sending, fence.GetVoterIds()) {
				cancel(errVotersChanged)
			}
		}()
		resp, err := send(sending, fence)
		again := err != nil && errors.Is(context.Cause(sending), errVotersChanged)
		cancel(nil)
		if !again {
			return resp, err
		}
	}
}

// awaitOtherVoters waits until the voters are not the given ones. It returns false if ctx ends
// first.
func (t *Term) awaitOtherVoters(ctx context.Context, known []string) bool {
	for {
		changed := t.Cluster.Changed()
		if !slices.Equal(t.Cluster.Voters(), known) {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
