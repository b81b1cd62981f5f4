package controlplane

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A node can report any record. So the leader signs what it orders, and only a record with that
// proof gets secrets, data and requests. What follows from a record without a proof has none.
//
// Older versions neither make nor keep proofs, so all records count as proven while one is in the
// cluster. Then the leader adopts the instances that lack a proof, and asks for proofs from then
// on. See docs/internals/decisions/021-proofs-for-secrets.md.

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

// proofKind is a part of a proof. Each came with another version, so each has its own adoption.
type proofKind struct {
	feature feature.Feature // of the nodes that make and keep it
	setting string          // exists while the leader asks for it
	adopt   func(*fact.Signer, []*pb.Instance) []byte
}

var (
	instanceProofs = proofKind{feature.Proofs, raftfsm.SettingAdopted, (*fact.Signer).Adopt}
	grantProofs    = proofKind{feature.GrantProofs, raftfsm.SettingAdoptedGrants, (*fact.Signer).AdoptGrants}
	proofKinds     = []proofKind{instanceProofs, grantProofs}
)

func (k proofKind) keptBy(n *pb.Node) bool { return k.feature.In(n.GetCapabilities()) }

// proofRules is what follows from the settings of all kinds.
type proofRules struct {
	*fact.Signer

	settings map[string]string
}

// follow brings the rules up to date with the metadata.
func (n *notary) follow() {
	settings := map[string]string{}
	for _, k := range proofKinds {
		settings[k.setting] = n.fsm.Setting(k.setting)
	}
	if now := n.rules.Load(); now != nil && maps.Equal(now.settings, settings) {
		return
	}
	var adopted []byte
	for _, value := range settings {
		list, err := raftfsm.ReadAdopted(value)
		if err != nil {
			n.log.Error("could not read which instances older versions have started; start those without a proof again", "err", err)
			continue
		}
		adopted = append(adopted, list...)
	}
	n.rules.Store(&proofRules{fact.NewSigner(n.fsm.Security().GetAuthorityKey(), adopted), settings})
}

// asks reports whether records need a kind of proof.
func (n *notary) asks(k proofKind) bool { return n.rules.Load().settings[k.setting] != "" }

// proven reports whether a record counts as what a leader has ordered.
func (n *notary) proven(i *pb.Instance) bool {
	return (!n.asks(instanceProofs) || n.rules.Load().Proves(i)) && (!n.asks(grantProofs) || n.rules.Load().ProvesGrants(i))
}

// onlyProven removes the records that are not proven.
func (n *notary) onlyProven(records []*pb.Instance) []*pb.Instance {
	return slices.DeleteFunc(records, func(i *pb.Instance) bool { return !n.proven(i) })
}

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

// signChange gives an order the proof for the grants to which it leads. A record that is not proven
// can only lose permissions.
func (n *notary) signChange(i *pb.Instance, order *pb.ChangeGrantsRequest) (err error) {
	changed := proto.CloneOf(i)
	grants := capability.Revoke(capability.Assign(i.GetGrants(), order.GetAssign()), order.GetRevoke())
	if changed.Grants, err = capability.Normalize(grants); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	order.Proof, order.Proven = n.sign(changed, []*pb.Instance{i}), changed.GetGrants()
	if order.GetProof() == nil && len(order.GetAssign()) > 0 {
		return rpc.Errorf(rpc.InvalidRequest, "%s", noProof(i))
	}
	return nil
}

// checkSources returns an error for the user if a spec needs a proof, and is derived from a record
// that is not proven.
func (n *notary) checkSources(spec *pb.InstanceSpec, sources []*pb.Instance) error {
	if i := n.doubted(sources); i != nil && needsProof(spec) {
		return rpc.Errorf(rpc.InvalidRequest, "%s", noProof(i))
	}
	return nil
}

// checkMove is like checkSources, for an instance that would move. On a voter, nothing would check
// its calls.
func (n *notary) checkMove(i *pb.Instance) error {
	if !n.proven(i) && (needsProof(i.GetSpec()) || len(i.GetGrants()) > 0) {
		return rpc.Errorf(rpc.InvalidRequest, "%s", noProof(i))
	}
	return nil
}

// needsProof reports whether the guests of a spec get secrets, data or requests.
func needsProof(spec *pb.InstanceSpec) bool {
	return len(fact.SecretsOf(spec))+len(spec.GetGrants())+len(spec.GetHttp())+len(spec.GetObjects()) > 0 ||
		spec.GetVolume()+spec.GetQueue()+spec.GetOnMessage() != ""
}

func noProof(i *pb.Instance) string {
	return fmt.Sprintf("instance %s of %q has no proof that the cluster has started it with these settings, so it gets no secrets, "+
		"data or requests: run `wasmatrix stop %[1]s`, and start it again. If nobody has started it, see SECURITY.md",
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
		var again <-chan time.Time
		for _, k := range proofKinds {
			if err := n.adopt(k, present); err != nil && n.term.ctx.Err() == nil {
				n.log.Warn("could not begin to ask for the proofs of instances; retrying", "err", err)
			}
			if !n.asks(k) {
				again = time.After(adoptLook)
			}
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
func (n *notary) adopt(k proofKind, present map[string]time.Time) error {
	n.storing.Lock()
	defer n.storing.Unlock()
	if n.follow(); n.asks(k) {
		return nil
	}
	waits := false
	for _, node := range n.olderNodes(k) {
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
	return n.cluster.Apply(n.term.ctx, raftfsm.PutAdopted(k.setting, k.adopt(n.rules.Load().Signer, n.ledger.Copies())))
}

// olderNodes returns the nodes whose version lacks proofs, and that may run instances again.
func (n *notary) olderNodes(k proofKind) []*pb.Node {
	revoked := n.fsm.Security().GetRevokedNodeIds()
	return slices.DeleteFunc(n.fsm.Nodes(), func(node *pb.Node) bool {
		return k.keptBy(node) || slices.Contains(revoked, node.GetNodeId()) ||
			n.fsm.Setting(raftfsm.SettingRemoved(node.GetNodeId())) == raftfsm.Removed
	})
}

// silentNodes returns the nodes that may run instances of which this leader doesn't know.
func (n *notary) silentNodes() []*pb.Node {
	return slices.DeleteFunc(n.fsm.Nodes(), func(node *pb.Node) bool {
		return gone(node) || node.GetGivenUp() || n.recovery.hasAnswered(node.GetNodeId())
	})
}

// admitVoter stops asking for proofs if a node that may lead has an older version. The caller must
// be sure of its role: any node can claim to be old.
func (n *notary) admitVoter(ctx context.Context, nodeID string) error {
	n.storing.Lock()
	defer n.storing.Unlock()
	defer n.follow()
	node, known := n.fsm.Node(nodeID)
	for _, k := range proofKinds {
		if !known || k.keptBy(node) || n.fsm.Setting(k.setting) == "" {
			continue
		}
		if err := putSetting(ctx, n.cluster, k.setting, ""); err != nil {
			return err
		}
	}
	return nil
}

// admitVoters does that for this node and all voters, when a leadership begins. After a downgrade,
// an older leader may have registered them.
func (n *notary) admitVoters(ctx context.Context) error {
	for _, id := range append([]string{n.term.fence.GetLeaderId()}, n.cluster.Voters()...) {
		if err := n.admitVoter(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// isVoterItself reports whether a call comes directly from a node that may vote.
func isVoterItself(ctx context.Context, nodeID string) bool {
	caller, authenticated := rpc.CallerOf(ctx)
	return !authenticated || caller.IsVoter() && caller.Node.ID == nodeID
}

// warnings names the nodes because of which secrets need no proof.
func (n *notary) warnings() []string {
	if n.asks(instanceProofs) || len(n.fsm.Secrets()) == 0 {
		return nil
	}
	var names []string
	for _, node := range slices.Concat(n.olderNodes(instanceProofs), n.silentNodes()) {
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
