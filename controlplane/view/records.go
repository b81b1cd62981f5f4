package view

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Live reports whether an instance has a live status. The instance may be nil.
func Live(i *pb.Instance) bool { return fact.Live(i.GetStatus()) }

// OwnRecords drops the records that a node reports in the name of another node, or of none. With
// them, it could have the leader use the proofs of others.
func OwnRecords(nodeID string, records []*pb.Instance) []*pb.Instance {
	return slices.DeleteFunc(records, func(i *pb.Instance) bool { return i.GetNodeId() != nodeID })
}

// AnyUnknown reports whether the ledger lacks one of the instances with these ids.
func AnyUnknown(l *ledger.Ledger, ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return l.Get(id) == nil })
}

// Durable marks the records of this node's own instances that another voter has.
func Durable(local LocalAgent, selfID string, all []*pb.Instance) []*pb.Instance {
	for n, i := range all {
		if i.GetNodeId() == selfID && i.GetRevision() > 0 && local.Witnessed(i.GetInstanceId()) {
			all[n] = proto.CloneOf(i)
			all[n].Durability = pb.Durability_DURABILITY_WITNESSED
		}
	}
	return all
}

// Describe names a few instances for an error message.
func Describe(instances []*pb.Instance) string {
	if len(instances) == 1 {
		return fmt.Sprintf("instance %s (%s)", instances[0].GetInstanceId(), instances[0].GetSpec().GetName())
	}
	return fmt.Sprintf("%d instances (%s …)", len(instances), instances[0].GetInstanceId())
}

// RefError maps the errors of an instance reference to the error codes of the API.
func RefError(err error) error {
	if missing, ok := errors.AsType[*fact.NotFoundError](err); ok {
		return rpc.Errorf(rpc.InstanceNotFound, "%w", missing)
	}
	if ambiguous, ok := errors.AsType[*fact.AmbiguousError](err); ok {
		return rpc.Errorf(rpc.InvalidRequest, "%w", ambiguous)
	}
	return err
}
