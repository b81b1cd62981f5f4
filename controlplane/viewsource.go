package controlplane

import (
	"errors"
	"maps"
	"strings"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Source is what the answer to a query is based on: the leader's ledger or, without a leader, a
// copy.
type Source struct {
	copy   *pb.Copy // nil with a leader
	ledger *ledger.Ledger
	silent map[string]*pb.SilentNode // by node id
	over   <-chan struct{}           // closed when another node may know more
}

// shown returns a record as users see it: the instances of silent nodes have an unknown status.
func (f *Source) shown(i *pb.Instance) *pb.Instance {
	if n := f.silent[i.GetNodeId()]; n != nil {
		return fact.WithSilence(i, n.GetSilentFor().AsDuration())
	}
	return i
}

// counts returns the number of instances by the status that users see.
func (f *Source) counts() map[string]uint32 {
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
func (f *Source) refError(err error) error {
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
