package leadership

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A node can report any record. So the leader signs what it orders, and only a record with that
// proof gets secrets, data and requests. What follows from a record without a proof has none.
//
// Instances of data format 2 and before have no proofs, and those of format 4 none for their
// grants. So a cluster begins with an adoption: the leader lists the instances that lack a proof,
// and asks for proofs from then on. See docs/internals/decisions/021-proofs-for-secrets.md.

// adoptLook is how often the leader checks whether it can ask for proofs.
const adoptLook = time.Second

// Notary signs the orders of one leadership, and checks the proofs of records.
type Notary struct {
	term     *Term
	cluster  view.Cluster
	fsm      *raftfsm.FSM
	ledger   *ledger.Ledger
	log      *slog.Logger
	recovery *Recovery

	rules atomic.Pointer[proofRules]
}

// NewNotary returns the notary of a term, and has it sign and check the term's plans.
func NewNotary(v *view.View, t *Term, r *Recovery) *Notary {
	n := &Notary{term: t, cluster: v.Cluster, fsm: v.FSM, ledger: v.Ledger, log: v.Log, recovery: r}
	n.follow()
	t.Plans.Sign, t.Plans.CheckMove = n.sign, n.checkMove
	return n
}

// proofKind is a part of a proof. Each came with another data format, so each has its own adoption.
type proofKind struct {
	setting string // exists while the leader asks for it
	adopt   func(*fact.Signer, []*pb.Instance) []byte
}

var (
	instanceProofs = proofKind{raftfsm.SettingAdopted, (*fact.Signer).Adopt}
	grantProofs    = proofKind{raftfsm.SettingAdoptedGrants, (*fact.Signer).AdoptGrants}
	proofKinds     = []proofKind{instanceProofs, grantProofs}
)

// proofRules is what follows from the settings of all kinds.
type proofRules struct {
	*fact.Signer

	settings map[string]string
}

// follow brings the rules up to date with the metadata.
func (n *Notary) follow() {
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
func (n *Notary) asks(k proofKind) bool { return n.rules.Load().settings[k.setting] != "" }

// Proven reports whether a record counts as what a leader has ordered.
func (n *Notary) Proven(i *pb.Instance) bool {
	return (!n.asks(instanceProofs) || n.rules.Load().Proves(i)) && (!n.asks(grantProofs) || n.rules.Load().ProvesGrants(i))
}

// OnlyProven removes the records that are not proven.
func (n *Notary) OnlyProven(records []*pb.Instance) []*pb.Instance {
	return slices.DeleteFunc(records, func(i *pb.Instance) bool { return !n.Proven(i) })
}

// Doubted returns the first of some records that is not proven, or nil.
func (n *Notary) Doubted(records []*pb.Instance) *pb.Instance {
	for _, i := range records {
		if !n.Proven(i) {
			return i
		}
	}
	return nil
}

// sign implements [ledger.Sign].
func (n *Notary) sign(reserved *pb.Instance, sources []*pb.Instance) *pb.Proof {
	if n.Doubted(sources) != nil {
		return nil
	}
	return n.rules.Load().Sign(reserved)
}

// SignChange gives an order the proof for the grants to which it leads. A record that is not proven
// can only lose permissions.
func (n *Notary) SignChange(i *pb.Instance, order *pb.ChangeGrantsRequest) (err error) {
	changed := proto.CloneOf(i)
	grants := capability.Revoke(capability.Assign(i.GetGrants(), order.GetAssign()), order.GetRevoke())
	if changed.Grants, err = capability.Normalize(grants); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	order.Proof, order.Proven = n.sign(changed, []*pb.Instance{i}), changed.GetGrants()
	if order.GetProof() == nil && len(order.GetAssign()) > 0 {
		return rpc.Errorf(rpc.InvalidRequest, "%s", NoProof(i))
	}
	return nil
}

// CheckSources returns an error for the user if a spec needs a proof, and is derived from a record
// that is not proven.
func (n *Notary) CheckSources(spec *pb.InstanceSpec, sources []*pb.Instance) error {
	if i := n.Doubted(sources); i != nil && needsProof(spec) {
		return rpc.Errorf(rpc.InvalidRequest, "%s", NoProof(i))
	}
	return nil
}

// checkMove is like CheckSources, for an instance that would move. On a voter, nothing would check
// its calls.
func (n *Notary) checkMove(i *pb.Instance) error {
	if !n.Proven(i) && (needsProof(i.GetSpec()) || len(i.GetGrants()) > 0) {
		return rpc.Errorf(rpc.InvalidRequest, "%s", NoProof(i))
	}
	return nil
}

// needsProof reports whether the guests of a spec get secrets, data or requests.
func needsProof(spec *pb.InstanceSpec) bool {
	return len(fact.SecretsOf(spec))+len(spec.GetGrants())+len(spec.GetHttp())+len(spec.GetObjects()) > 0 ||
		spec.GetVolume()+spec.GetQueue()+spec.GetOnMessage() != ""
}

// NoProof tells a user that an instance has no proof, and what to do about that.
func NoProof(i *pb.Instance) string {
	return fmt.Sprintf("instance %s of %q has no proof that the cluster has started it with these settings, so it gets no secrets, "+
		"data or requests: run `wasmatrix stop %[1]s`, and start it again. If nobody has started it, see SECURITY.md",
		i.GetInstanceId(), i.GetSpec().GetName())
}

// Run begins to ask for proofs as soon as that is possible. It returns when the leadership ends.
func (n *Notary) Run() {
	if n.recovery.WaitRecovered(n.term.Ctx) != nil {
		return
	}
	began := time.Now()
	for n.term.Ctx.Err() == nil {
		changed := n.fsm.Changed()
		var again <-chan time.Time
		if !n.AdoptAll(began) {
			again = time.After(adoptLook)
		}
		select {
		case <-changed:
		case <-again:
		case <-n.term.Ctx.Done():
		}
	}
}

// AdoptAll tries once to begin asking for each kind of proof, and reports whether the leader asks
// for all of them. began is when this leader has first tried that.
func (n *Notary) AdoptAll(began time.Time) (all bool) {
	all = true
	for _, k := range proofKinds {
		if err := n.adopt(k, began); err != nil && n.term.Ctx.Err() == nil {
			n.log.Warn("could not begin to ask for the proofs of instances; retrying", "err", err)
		}
		if !n.asks(k) {
			all = false
		}
	}
	return all
}

// adopt stores the list of the instances without a proof, if all of them are known. began is when
// this leader has first tried that.
func (n *Notary) adopt(k proofKind, began time.Time) error {
	n.follow()
	if n.asks(k) || !n.recovery.HasMostCopies() {
		return nil
	}
	for _, node := range n.fsm.Nodes() {
		silent := !view.Gone(node) && !node.GetGivenUp() && !n.recovery.HasAnswered(node.GetNodeId())
		if silent || n.awaitsUpgrade(node) && time.Since(began) < ledger.KeepLost {
			return nil
		}
	}
	defer n.follow()
	return n.cluster.Apply(n.term.Ctx, raftfsm.PutAdopted(k.setting, k.adopt(n.rules.Load().Signer, n.ledger.Copies())))
}

// awaitsUpgrade reports whether a node hasn't returned since all were stopped for an upgrade. Only
// its journal may know its instances.
func (n *Notary) awaitsUpgrade(node *pb.Node) bool {
	return feature.TooOld(node.GetCapabilities()) && !slices.Contains(n.fsm.Security().GetRevokedNodeIds(), node.GetNodeId()) &&
		n.fsm.Setting(raftfsm.SettingRemoved(node.GetNodeId())) != raftfsm.Removed
}
