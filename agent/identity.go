package agent

import (
	"errors"
	"io/fs"
	"path/filepath"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/agent/journal"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// identity names this node in events and errors.
type identity struct{ id, name string }

// event returns an event about an instance.
func (n identity) event(kind string, rec *pb.Instance, details map[string]string) *pb.Event {
	return &pb.Event{
		Time:       timestamppb.Now(),
		Type:       kind,
		NodeId:     n.id,
		InstanceId: rec.GetInstanceId(),
		Name:       rec.GetSpec().GetName(),
		Details:    details,
	}
}

func (n identity) notFound(id string) error {
	return rpc.Errorf(rpc.InstanceNotFound, "node %s has no instance %q", n.name, id)
}

// diskError returns an error that names this node and says what to do, if this node's disk is the
// cause of err. Otherwise it returns err.
func (n identity) diskError(err error) error {
	file, ok := errors.AsType[*fs.PathError](err)
	if !ok || file.Op == "fork/exec" { // the compiler could not start
		return err
	}
	return rpc.Errorf(rpc.ResourceExhausted, "node %s can't use its disk: %w; %s", n.name, err,
		journal.Advice(filepath.Dir(file.Path), file.Err))
}
