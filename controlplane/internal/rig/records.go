package rig

import (
	"strings"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The statuses that most records have.
const (
	Running = pb.InstanceStatus_INSTANCE_STATUS_RUNNING
	Stopped = pb.InstanceStatus_INSTANCE_STATUS_STOPPED
	Crashed = pb.InstanceStatus_INSTANCE_STATUS_CRASHED
)

// These are further settings for [SpecOf].
var (
	Restarted     = &pb.InstanceSpec{RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS}}
	RunOnce       = &pb.InstanceSpec{RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER}}
	NeverTwice    = &pb.InstanceSpec{OnPartition: pb.OnPartition_ON_PARTITION_STOP}
	WithVolume    = &pb.InstanceSpec{Process: true, Volume: "/data"}
	Hourly        = &pb.InstanceSpec{Schedule: "0 * * * *"}
	PreviewOfShop = &pb.InstanceSpec{PreviewOf: "shop", PrivateSubjects: true}
	AnotherModule = &pb.InstanceSpec{ModuleHash: "sha256:" + strings.Repeat("1", 64)}
)

// OnceID is the id of the instance of [Once]. Tests also use it wherever they need a UUID.
const OnceID = "0190a000-0000-7000-8000-000000000001"

// Once returns a record of an instance that must not run twice.
func Once(node string, generation uint64, placed int64) *pb.Instance {
	i := WithPolicy(Instance(OnceID, node, generation, 3, Running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	i.Spec.Name, i.Spec.ModuleHash, i.Spec.MemoryLimitBytes = "once",
		"sha256:0000000000000000000000000000000000000000000000000000000000000000", 64<<20
	i.Spec.OnPartition = pb.OnPartition_ON_PARTITION_STOP
	i.PlacedAt = &timestamppb.Timestamp{Seconds: placed}
	return i
}

// OnNode returns a placement that always chooses one node.
func OnNode(id string) ledger.Choose {
	return func(ledger.Now, int) ([]ledger.Node, error) { return []ledger.Node{{ID: id, Name: id}}, nil }
}

// Instance returns a record of an instance with the name web.
func Instance(id, node string, generation, revision uint64, status pb.InstanceStatus) *pb.Instance {
	return &pb.Instance{
		InstanceId: id, NodeId: node, NodeName: node, Generation: generation, Revision: revision, Status: status,
		Spec: &pb.InstanceSpec{Name: "web", MemoryLimitBytes: 1}, PlacedAt: &timestamppb.Timestamp{Seconds: 1},
	}
}

// WithPolicy sets the restart policy of a record, and returns the record.
func WithPolicy(i *pb.Instance, p pb.PolicyType) *pb.Instance {
	i.Spec.RestartPolicy = &pb.RestartPolicy{PolicyType: p}
	return i
}

// Web returns an instance that serves /web.
func Web(id, node string, status pb.InstanceStatus, replaces ...string) *pb.Instance {
	i := Instance(id, node, 1, 1, status)
	i.Spec = &pb.InstanceSpec{Name: "web", ModuleHash: "v1", Http: []*pb.HTTPRoute{{Path: "/web"}}, Replaces: replaces}
	return i
}

// SpecOf returns a valid spec for the component web of an app, with further settings.
func SpecOf(app string, settings ...*pb.InstanceSpec) *pb.InstanceSpec {
	spec := &pb.InstanceSpec{Name: app + ".web", ModuleHash: "sha256:" + strings.Repeat("0", 64), MemoryLimitBytes: 64 << 20}
	for _, more := range settings {
		proto.Merge(spec, more)
	}
	return spec
}

// UsingSecret returns the setting that passes a secret in the variable KEY.
func UsingSecret(name string) *pb.InstanceSpec {
	return &pb.InstanceSpec{Secrets: map[string]string{"KEY": name}}
}

// ServingHost returns the setting that serves all paths of a host.
func ServingHost(host string) *pb.InstanceSpec {
	return &pb.InstanceSpec{Http: []*pb.HTTPRoute{{Host: host, Path: "/"}}}
}

// ReleaseOf returns a successful first release with one instance of a spec.
func ReleaseOf(spec *pb.InstanceSpec) *pb.Release {
	return &pb.Release{
		ReleaseId: uuid.NewString(), App: fact.AppOf(spec.GetName()), Number: 1, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED,
		StartedAt: timestamppb.Now(), Components: []*pb.Component{{Name: "web", Spec: spec, Count: 1}},
	}
}

// DeployOf returns the request for the release of [ReleaseOf].
func DeployOf(spec *pb.InstanceSpec) *pb.StartReleaseRequest {
	r := ReleaseOf(spec)
	return &pb.StartReleaseRequest{ReleaseId: r.GetReleaseId(), App: r.GetApp(), Components: r.GetComponents()}
}

// ScalingOf returns the request for two instances of a name.
func ScalingOf(name string) *pb.UpdateInstancesRequest {
	return &pb.UpdateInstancesRequest{Update: &pb.Update{UpdateId: OnceID, Name: name, Count: 2}}
}

// Provider returns a running provider.
func Provider(id, kind, backend string) *pb.Provider {
	return &pb.Provider{ProviderId: id, ProviderType: kind, State: pb.ProviderState_PROVIDER_STATE_RUNNING,
		Config: map[string]string{capability.ConfigBackend: backend}}
}

// Grant returns a grant without the type of its provider.
func Grant(id string, permissions ...string) *pb.Grant {
	return &pb.Grant{CapabilityId: id, Permissions: permissions}
}
