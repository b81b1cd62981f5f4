package view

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
	Copy   *pb.Copy // nil with a leader
	Ledger *ledger.Ledger
	Silent map[string]*pb.SilentNode // by node id
	Over   <-chan struct{}           // closed when another node may know more
}

// Shown returns a record as users see it: the instances of silent nodes have an unknown status.
func (f *Source) Shown(i *pb.Instance) *pb.Instance {
	if n := f.Silent[i.GetNodeId()]; n != nil {
		return fact.WithSilence(i, n.GetSilentFor().AsDuration())
	}
	return i
}

// Counts returns the number of instances by the status that users see.
func (f *Source) Counts() map[string]uint32 {
	counts := f.Ledger.Counts()
	for nodeID := range f.Silent {
		for _, i := range f.Ledger.OnNode(nodeID) {
			was, is := fact.StatusName(i.GetStatus()), fact.StatusName(fact.ShownStatus(f.Shown(i)))
			counts[was]--
			counts[is]++
		}
	}
	maps.DeleteFunc(counts, func(_ string, n uint32) bool { return n == 0 })
	return counts
}

// RefError is like the function of that name. But an instance that is missing in a copy may be on a
// node of which nothing is known.
func (f *Source) RefError(err error) error {
	var unknown []string
	for _, n := range f.Copy.GetSilentNodes() {
		if n.GetSilentFor() == nil {
			unknown = append(unknown, n.GetName())
		}
	}
	if missing, ok := errors.AsType[*fact.NotFoundError](err); ok && len(unknown) > 0 {
		return rpc.Errorf(rpc.NoLeader, "there is no leader, and nothing is known of the instances on %s: %w",
			strings.Join(unknown, ", "), missing)
	}
	return RefError(err)
}
