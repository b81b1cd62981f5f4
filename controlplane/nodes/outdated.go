package nodes

import (
	"context"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// If a host is restored from an older copy of its disk, its agent's journal lists instances that
// were stopped since, and lacks newer ones. The voters' records of the node are newer then. So they
// keep them, and the leader declares the node's earlier life lost when it registers. That starts
// what was live elsewhere. The agent drops what it has recovered, and gets back the records of what
// had ended. A damaged journal counts as an older one.

// doubtFor is how long a node's journal is not accepted while a voter doesn't say what it knows.
const doubtFor = 10 * time.Second

// replaceOutdated declares the earlier life of a node lost if it has returned with an older
// journal.
func (rg *Registrar) replaceOutdated(ctx context.Context, nodeID string, journal *pb.JournalState) error {
	if !journal.GetRecovered() {
		return nil
	}
	sure, err := rg.copies.AskForLaterLife(ctx, nodeID, journal.GetVersion())
	if err != nil {
		return rpc.Errorf(rpc.CommunicationFailure, "a voter has newer records than the node, but did not send them: %w", err)
	}
	if rg.hesitates(nodeID, sure) {
		return rpc.Errorf(rpc.CommunicationFailure, "a voter did not say whether it has newer records than the node; try again")
	}
	if !rg.ledger.JournalHeard(nodeID, journal) {
		rg.ledger.JournalAccepted(nodeID)
		return nil
	}
	if err := rg.recovery.WaitRecovered(ctx); err != nil {
		return err
	}
	m, _ := rg.nodes.LastKnown(nodeID)
	n, registered := rg.fsm.Node(nodeID)
	if known := rg.ledger.Position(nodeID); !registered || n.GetLostBootId() == known.BootID && n.GetLostSeq() == known.Seq {
		return nil // the node repeats its registration
	}
	rg.log.WarnContext(ctx, "a node returned with older data than before, probably from a backup or a snapshot; "+
		"the cluster's newer records replace it", "peer", m.Name)
	if !rg.losses.declareLost(m) {
		return rpc.Errorf(rpc.CommunicationFailure, "node %s has older data than the cluster knows of; try again", m.Name)
	}
	return nil
}

// hesitates reports whether a returning node should wait for a voter that may know more. It waits
// for doubtFor at most, since gossip may reach a voter that calls don't.
func (rg *Registrar) hesitates(nodeID string, sure bool) bool {
	rg.mu.Lock()
	defer rg.mu.Unlock()
	if _, registered := rg.fsm.Node(nodeID); registered && !sure {
		if rg.doubted[nodeID].IsZero() {
			rg.doubted[nodeID] = time.Now()
		}
		if time.Since(rg.doubted[nodeID]) < doubtFor {
			return true
		}
	}
	delete(rg.doubted, nodeID)
	return false
}
