package controlplane

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func hasAutoTLS(n *pb.Node) bool {
	return !gone(n) && slices.Contains(n.GetCapabilities(), fact.AutoTLS)
}

// foundReplicasForAutoTLS creates the Raft group of the replicated keys as soon as a node wants
// certificates, which are stored there.
func (k *providerKeeper) foundReplicasForAutoTLS() {
	for k.term.ctx.Err() == nil && k.registry.replicas() == nil {
		changed := k.fsm.Changed()
		if slices.ContainsFunc(k.fsm.Nodes(), hasAutoTLS) {
			if err := k.registry.putGroup(k.term.ctx, raftfsm.SettingReplicas); err != nil {
				k.log.Debug("could not create the Raft group of the replicated keys yet; retrying", "err", err)
			}
			retry.Pause(k.term.ctx, providerAgain)
			continue
		}
		select {
		case <-changed:
			retry.Pause(k.term.ctx, burst)
		case <-k.term.ctx.Done():
		}
	}
}
