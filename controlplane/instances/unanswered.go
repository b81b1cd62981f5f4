package instances

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// unansweredFor is how long the reservation of an unanswered first start is kept, so that the
	// caller can retry. It is 1.5 times the default timeout of a caller.
	unansweredFor = 15 * time.Second
	// giveUpTimeout limits one attempt to tell the agent.
	giveUpTimeout = 5 * time.Second
)

// GiveUpUnanswered ends first starts that no agent answered and that the caller no longer retries,
// while this node leads. It tells the agent first, so that an order that is still on its way starts
// nothing.
func (st *Starter) GiveUpUnanswered() {
	for {
		var due <-chan time.Time
		if _, oldest := st.plans.UnansweredSince(time.Time{}); !oldest.IsZero() {
			due = time.After(time.Until(oldest.Add(unansweredFor)))
		}
		select {
		case <-due:
			ids, _ := st.plans.UnansweredSince(time.Now().Add(-unansweredFor))
			for _, id := range ids {
				st.GiveUp(id)
			}
		case <-st.plans.MoreUnanswered():
		case <-st.term.Ctx.Done():
			return
		}
	}
}

// GiveUp ends one such start, unless the agent has answered since.
func (st *Starter) GiveUp(id string) {
	call := st.plans.GiveUp(id)
	if call == nil {
		return
	}
	i := call.Reserved()
	ctx, cancel := context.WithTimeout(st.term.Ctx, giveUpTimeout)
	defer cancel()
	var err error = rpc.Errorf(rpc.CommunicationFailure, "node %s can't be reached", i.GetNodeName())
	if m, ok := st.nodes.Member(i.GetNodeId()); ok && view.Reachable(m) {
		_, err = st.orders.orderStop(ctx, m, []*pb.Instance{i}, stopOrder{moved: true})
	}
	failure := &pb.StartFailure{InstanceId: id, ErrorCode: string(rpc.CommunicationFailure),
		Message: "the node did not answer the first start, which has just been given up; try again"}
	if err != nil {
		st.log.Warn("could not give up a start that the node did not answer; retrying", "instance_id", id,
			"peer", i.GetNodeName(), "err", err)
		st.plans.Unanswered(call, failure, time.Now())
		return
	}
	st.log.Info("gave up a start that the node did not answer", "instance_id", id,
		"name", i.GetSpec().GetName(), "peer", i.GetNodeName())
	st.plans.GivenUp(call, failure)
}
