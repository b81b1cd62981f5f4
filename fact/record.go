package fact

import (
	"bytes"
	"cmp"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Live reports whether an instance with this status runs or will run again. Only live instances use
// resources of their node.
func Live(s pb.InstanceStatus) bool {
	switch s {
	case pb.InstanceStatus_INSTANCE_STATUS_STARTING,
		pb.InstanceStatus_INSTANCE_STATUS_RUNNING,
		pb.InstanceStatus_INSTANCE_STATUS_RESTARTING:
		return true
	}
	return false
}

// NodeDown is the reported failure of an instance that was live when its agent died.
const NodeDown = "its node went down"

// Ended reports whether an instance with this status has ended for good.
func Ended(s pb.InstanceStatus) bool {
	switch s {
	case pb.InstanceStatus_INSTANCE_STATUS_STOPPED,
		pb.InstanceStatus_INSTANCE_STATUS_CRASHED,
		pb.InstanceStatus_INSTANCE_STATUS_LOST:
		return true
	}
	return false
}

// StopsOnPartition reports whether an instance must stop when its node loses contact with the
// leader, so that it never runs twice. A schedule does so by default, also in a stored spec.
func StopsOnPartition(s *pb.InstanceSpec) bool {
	return s.GetOnPartition() == pb.OnPartition_ON_PARTITION_STOP || HasSchedule(s) && !s.GetKeepsSchedule()
}

// AtRest returns the usage of an instance that is not running: its totals, but no current memory
// and CPU.
func AtRest(u *pb.Usage) *pb.Usage {
	if u.GetMemoryBytes() == 0 && u.GetCpuUsedCores() == 0 {
		return u
	}
	u = proto.CloneOf(u)
	u.MemoryBytes, u.CpuUsedCores = 0, 0
	return u
}

// StatusName returns the name of a status in commands and JSON, such as "running".
func StatusName(s pb.InstanceStatus) string {
	return strings.ToLower(strings.TrimPrefix(s.String(), "INSTANCE_STATUS_"))
}

// WithSilence returns a record as users see it while its node can't be reached: as it was when the
// node was last heard, that long ago. What has ended stays as it is.
func WithSilence(i *pb.Instance, silentFor time.Duration) *pb.Instance {
	if !Live(i.GetStatus()) {
		return i
	}
	i = copyOf(i)
	i.SilentFor = durationpb.New(silentFor)
	return i
}

// ShownStatus returns the status that users see: unknown for an instance whose node can't be
// reached.
func ShownStatus(i *pb.Instance) pb.InstanceStatus {
	if i.GetSilentFor() != nil {
		return pb.InstanceStatus_INSTANCE_STATUS_UNKNOWN
	}
	return i.GetStatus()
}

// copyOf returns a new record that shares all messages with i.
func copyOf(i *pb.Instance) *pb.Instance {
	return &pb.Instance{
		InstanceId: i.InstanceId,
		Spec:       i.Spec,
		NodeId:     i.NodeId,
		NodeName:   i.NodeName,
		Status:     i.Status,
		Durability: i.Durability,
		CreatedAt:  i.CreatedAt,
		PlacedAt:   i.PlacedAt,
		StartedAt:  i.StartedAt,
		FinishedAt: i.FinishedAt,
		RestartAt:  i.RestartAt,
		Restarts:   i.Restarts,
		Generation: i.Generation,
		ExitCode:   i.ExitCode,
		LastError:  i.LastError,
		StartError: i.StartError,
		Revision:   i.Revision,
		NodeEpoch:  i.NodeEpoch,
		Grants:     i.Grants,
		Usage:      i.Usage,

		NotRestored: i.NotRestored,
		NotWarm:     i.NotWarm,
		SilentFor:   i.SilentFor,
		ReadyNodes:  i.ReadyNodes,

		ScheduledRuns: i.ScheduledRuns,
		SecretState:   i.SecretState,
		Proof:         i.Proof,
		LostNodeIds:   i.LostNodeIds,
	}
}

// Merge returns the one of two records of an instance that every node keeps. These rules apply in
// order:
//
//  1. A stopped instance wins. A leader that starts the instance again can't know about the stop.
//  2. The higher generation wins.
//  3. The older placement wins, then the lower node ID.
//  4. Between records of the same placement, the higher revision wins.
//
// Merge is commutative, associative and idempotent, because it returns the greater record in a
// total order.
func Merge(a, b *pb.Instance) *pb.Instance {
	if compare(a, b) >= 0 {
		return a
	}
	return b
}

// compare returns a positive number if a wins over b.
func compare(a, b *pb.Instance) int {
	if a == b {
		return 0
	}
	if c := compareBools(stopped(a), stopped(b)); c != 0 {
		return c
	}
	if c := cmp.Compare(a.GetGeneration(), b.GetGeneration()); c != 0 {
		return c
	}
	if c := -compareTimes(a.GetPlacedAt(), b.GetPlacedAt()); c != 0 {
		return c
	}
	if c := -cmp.Compare(a.GetNodeId(), b.GetNodeId()); c != 0 {
		return c
	}
	if c := cmp.Compare(a.GetRevision(), b.GetRevision()); c != 0 {
		return c
	}
	return bytes.Compare(encode(a), encode(b))
}

func stopped(i *pb.Instance) bool { return i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STOPPED }

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func compareTimes(a, b *timestamppb.Timestamp) int {
	if c := cmp.Compare(a.GetSeconds(), b.GetSeconds()); c != 0 {
		return c
	}
	return cmp.Compare(a.GetNanos(), b.GetNanos())
}

// encode breaks the last tie. Records from correct agents never get that far.
func encode(i *pb.Instance) []byte {
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(i)
	if err != nil { // only for invalid UTF-8, which gRPC rejects
		return nil
	}
	return raw
}
