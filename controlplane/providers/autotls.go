package providers

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// HasAutoTLS reports whether a node orders certificates, and has neither left nor been lost.
func HasAutoTLS(n *pb.Node) bool {
	return !view.Gone(n) && slices.Contains(n.GetCapabilities(), fact.AutoTLS)
}

// FoundReplicasForAutoTLS creates the Raft group of the replicated keys as soon as a node wants
// certificates, which are stored there.
func (k *Keeper) FoundReplicasForAutoTLS() {
	for k.term.Ctx.Err() == nil && k.registry.replicas() == nil {
		changed := k.fsm.Changed()
		if slices.ContainsFunc(k.fsm.Nodes(), HasAutoTLS) {
			if err := k.registry.putGroup(k.term.Ctx, raftfsm.SettingReplicas); err != nil {
				k.log.Debug("could not create the Raft group of the replicated keys yet; retrying", "err", err)
			}
			retry.Pause(k.term.Ctx, providerAgain)
			continue
		}
		select {
		case <-changed:
			retry.Pause(k.term.Ctx, view.Burst)
		case <-k.term.Ctx.Done():
		}
	}
}
