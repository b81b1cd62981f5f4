package controlplane

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A node can report any record. So the leader signs what it orders, and gives secrets only for a
// record with that proof. What it derives from a record without a proof gets none either.
//
// Older versions neither make nor keep proofs, so all records count as proven while one is in the
// cluster. Then the leader adopts the instances that lack a proof, and asks for proofs from then
// on. See docs/decisions/021-proofs-for-secrets.md.

// adoptLook is how often the leader checks whether it can ask for proofs.
const adoptLook = time.Second

// notary signs the orders of one leadership, and checks the proofs of records.
type notary struct {
	term     *term
	cluster  Cluster
	fsm      *raftfsm.FSM
	ledger   *ledger.Ledger
	log      *slog.Logger
	recovery *recovery

	rules   atomic.Pointer[proofRules]
	storing sync.Mutex // held from deciding about the setting until the rules follow it
}

// proofRules is what follows from a value of [raftfsm.SettingAdopted].
type proofRules struct {
	*fact.Signer

	setting string
}

// follow brings the rules up to date with the metadata.
func (n *notary) follow() {
	setting := n.fsm.Setting(raftfsm.SettingAdopted)
	if now := n.rules.Load(); now != nil && now.setting == setting {
		return
	}
	adopted, err := raftfsm.ReadAdopted(setting)
	if err != nil {
		n.log.Error("could not read which instances older versions have started; start those with secrets again", "err", err)
	}
	n.rules.Store(&proofRules{fact.NewSigner(n.fsm.Security().GetAuthorityKey(), adopted), setting})
}

// asks reports whether records need a proof.
func (n *notary) asks() bool { return n.rules.Load().setting != "" }

// proven reports whether a record counts as what a leader has ordered.
func (n *notary) proven(i *pb.Instance) bool { return !n.asks() || n.rules.Load().Proves(i) }

// doubted returns the first of some records that is not proven, or nil.
func (n *notary) doubted(records []*pb.Instance) *pb.Instance {
	for _, i := range records {
		if !n.proven(i) {
			return i
		}
	}
	return nil
}

// sign implements [ledger.Sign].
func (n *notary) sign(reserved *pb.Instance, sources []*pb.Instance) *pb.Proof {
	if n.doubted(sources) != nil {
		return nil
	}
	return n.rules.Load().Sign(reserved)
}

// checkSources returns an error for the user if a spec needs secrets, and is derived from a record
// that is not proven.
func (n *notary) checkSources(spec *pb.InstanceSpec, sources []*pb.Instance) error {
	if i := n.doubted(sources); i != nil && len(fact.SecretsOf(spec)) > 0 {
		return rpc.Errorf(rpc.InvalidRequest, "%s", noProof(i))
	}
	return nil
}

func noProof(i *pb.Instance) string {
	return fmt.Sprintf("instance %s of %q has no proof that the cluster has started it with these settings, so it gets no secrets: "+
		"run `wasmatrix stop %[1]s`, and start it again. If nobody has started it, see SECURITY.md",
		i.GetInstanceId(), i.GetSpec().GetName())
}

// run begins to ask for proofs as soon as that is possible. It returns when the leadership ends.
func (n *notary) run() {
	if n.recovery.waitRecovered(n.term.ctx) != nil {
		return
	}
	present := map[string]time.Time{} // by id, when an older node was last in the cluster
	for n.term.ctx.Err() == nil {
		changed := n.fsm.Changed()
		if err := n.adopt(present); err != nil && n.term.ctx.Err() == nil {
			n.log.Warn("could not begin to ask for the proofs of instances; retrying", "err", err)
		}
		var again <-chan time.Time
		if !n.asks() {
			again = time.After(adoptLook)
		}
		select {
		case <-changed:
		case <-again:
		case <-n.term.ctx.Done():
		}
	}
}

// adopt stores the list of the instances without a proof, if all of them are known, and no node can
// add more. An older node that is gone may only be restarting, so it counts for some time.
func (n *notary) adopt(present map[string]time.Time) error {
	n.storing.Lock()
	defer n.storing.Unlock()
	if n.follow(); n.asks() {
		return nil
	}
	waits := false
	for _, node := range n.olderNodes() {
		id := node.GetNodeId()
		if !gone(node) || present[id].IsZero() {
			present[id] = time.Now()
		}
		waits = waits || time.Since(present[id]) < ledger.KeepLost || slices.Contains(n.cluster.Voters(), id)
	}
	if waits || len(n.silentNodes()) > 0 || !n.recovery.hasMostCopies() {
		return nil
	}
	defer n.follow()
	return n.cluster.Apply(n.term.ctx, raftfsm.PutAdopted(n.rules.Load().Adopt(n.ledger.Copies())))
}

// olderNodes returns the nodes whose version lacks proofs, and that may run instances again.
func (n *notary) olderNodes() []*pb.Node {
	revoked := n.fsm.Security().GetRevokedNodeIds()
	return slices.DeleteFunc(n.fsm.Nodes(), func(node *pb.Node) bool {
		return keepsProofs(node) || slices.Contains(revoked, node.GetNodeId()) ||
			n.fsm.Setting(raftfsm.SettingRemoved(node.GetNodeId())) == raftfsm.Removed
	})
}

// silentNodes returns the nodes that may run instances of which this leader doesn't know.
func (n *notary) silentNodes() []*pb.Node {
	return slices.DeleteFunc(n.fsm.Nodes(), func(node *pb.Node) bool {
		return gone(node) || node.GetGivenUp() || n.recovery.hasAnswered(node.GetNodeId())
	})
}

func keepsProofs(n *pb.Node) bool { return slices.Contains(n.GetCapabilities(), fact.Proofs) }

// admitVoter stops asking for proofs if a node that may lead has an older version. The caller must
// be sure of its role: any node can claim to be old.
func (n *notary) admitVoter(ctx context.Context, nodeID string) error {
	n.storing.Lock()
	defer n.storing.Unlock()
	if node, known := n.fsm.Node(nodeID); !known || keepsProofs(node) || n.fsm.Setting(raftfsm.SettingAdopted) == "" {
		return nil
	}
	defer n.follow()
	return putSetting(ctx, n.cluster, raftfsm.SettingAdopted, "")
}

// isVoterItself reports whether a call comes directly from a node that may vote.
func isVoterItself(ctx context.Context, nodeID string) bool {
	caller, authenticated := rpc.CallerOf(ctx)
	return !authenticated || caller.IsVoter() && caller.Node.ID == nodeID
}

// warnings names the nodes because of which secrets need no proof.
func (n *notary) warnings() []string {
	if n.asks() || len(n.fsm.Secrets()) == 0 {
		return nil
	}
	var names []string
	for _, node := range slices.Concat(n.olderNodes(), n.silentNodes()) {
		names = append(names, node.GetName())
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) == 0 {
		return nil
	}
	if len(names) > mostNamed {
		names = append(names[:mostNamed], "others")
	}
	return []string{"any node can get any secret until all nodes run this version: upgrade, start or remove " +
		strings.Join(names, ", ")}
}

// ownRecords drops the records that a node reports in the name of another node, or of none. With
// them, it could have the leader use the proofs of others.
func ownRecords(nodeID string, records []*pb.Instance) []*pb.Instance {
	return slices.DeleteFunc(records, func(i *pb.Instance) bool { return i.GetNodeId() != nodeID })
}
