package controlplane

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// source is what the answer to a query is based on: the leader's ledger or, without a leader, a
// copy.
type source struct {
	lead   *lead    // nil without a leader
	copy   *pb.Copy // nil with a leader
	ledger *ledger.Ledger
	silent map[string]*pb.SilentNode // by node id
	over   <-chan struct{}           // closed when another node may know more
}

// source returns what this node bases the answer to a query on. Without a leader, that is an error
// unless the caller accepts a copy.
func (s *Server) source(ctx context.Context) (*source, error) {
	l, err := s.leading()
	if err == nil {
		return &source{lead: l, ledger: s.ledger, silent: s.vacancy.unheard(), over: l.ctx.Done()}, nil
	}
	without, over := s.vacancy.leaderless()
	if !rpc.CopyAccepted(ctx) || without < electionMost {
		return nil, err
	}
	from := &source{ledger: s.ledger, silent: s.vacancy.unheard(), over: over}
	if !s.votes() {
		from.ledger = s.survey(ctx, from.silent)
	}
	from.copy = &pb.Copy{NodeName: s.cfg.NodeName, LeaderlessFor: durationpb.New(without)}
	for _, n := range from.silent {
		from.copy.SilentNodes = append(from.copy.SilentNodes, n)
	}
	slices.SortFunc(from.copy.SilentNodes, func(a, b *pb.SilentNode) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return from, nil
}

// unheard returns the nodes that can't be reached, and have neither left nor been declared lost.
func (v *vacancy) unheard() map[string]*pb.SilentNode {
	silent, hears := map[string]*pb.SilentNode{}, v.hears()
	for id, m := range v.everyone() {
		if n, _ := v.fsm.Node(id); m.State != "left" && !gone(n) && !hears(m) {
			silent[id] = v.silence(m)
		}
	}
	return silent
}

func (v *vacancy) silence(m cluster.Member) *pb.SilentNode {
	n := &pb.SilentNode{Name: m.Name}
	if silentFor, ever := v.reporters.silence(m.NodeID); ever {
		n.SilentFor = durationpb.New(silentFor)
	}
	return n
}

// nodeIDFrom returns the id of the node with this name or id. Without a vote, this node has no
// metadata, but it knows the others from gossip.
func (s *Server) nodeIDFrom(f *source, ref string) (string, error) {
	id, err := s.nodeID(ref)
	if err == nil || f.copy == nil {
		return id, err
	}
	for _, m := range s.cluster.Members() {
		if ref == m.Name || ref == m.NodeID {
			return m.NodeID, nil
		}
	}
	return "", err
}

// recovering reports whether a new leader still lacks records.
func (f *source) recovering() bool { return f.lead != nil && f.lead.recovery.recovering() }

// missingFrom returns the names of nodes whose instances are not known for certain.
func (s *Server) missingFrom(f *source) (names []string) {
	if f.lead != nil {
		return f.lead.recovery.missing()
	}
	for _, n := range f.copy.GetSilentNodes() {
		names = append(names, n.GetName())
	}
	return names
}

// shown returns a record as users see it: the instances of silent nodes have an unknown status.
func (f *source) shown(i *pb.Instance) *pb.Instance {
	if n := f.silent[i.GetNodeId()]; n != nil {
		return fact.WithSilence(i, n.GetSilentFor().AsDuration())
	}
	return i
}

// counts returns the number of instances by the status that users see.
func (f *source) counts() map[string]uint32 {
	counts := f.ledger.Counts()
	for nodeID := range f.silent {
		for _, i := range f.ledger.OnNode(nodeID) {
			was, is := fact.StatusName(i.GetStatus()), fact.StatusName(fact.ShownStatus(f.shown(i)))
			counts[was]--
			counts[is]++
		}
	}
	maps.DeleteFunc(counts, func(_ string, n uint32) bool { return n == 0 })
	return counts
}

// refError is like the function of that name. But an instance that is missing in a copy may be on a
// node of which nothing is known.
func (f *source) refError(err error) error {
	var unknown []string
	for _, n := range f.copy.GetSilentNodes() {
		if n.GetSilentFor() == nil {
			unknown = append(unknown, n.GetName())
		}
	}
	if missing, ok := errors.AsType[*fact.NotFoundError](err); ok && len(unknown) > 0 {
		return rpc.Errorf(rpc.NoLeader, "there is no leader, and nothing is known of the instances on %s: %w",
			strings.Join(unknown, ", "), missing)
	}
	return refError(err)
}
