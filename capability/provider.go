package capability

import (
	"reflect"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Caller is the instance that makes a call.
type Caller struct {
	InstanceID string
	Name       string // shared by all its replicas
	App        string // of which it is a component; empty for none
	// PrivateSubjects keeps its messages within the app.
	PrivateSubjects bool
	Process         bool
	ReleaseStep     bool // known only on its own node
	// Writer identifies the run of a process that writes alone. It is 0 for other guests.
	Writer uint32
	// Zone is the instance's variable TZ, which may be empty.
	Zone string
}

// CallerOf returns the caller for an instance.
func CallerOf(instanceID string, spec *pb.InstanceSpec) Caller {
	return Caller{
		InstanceID: instanceID, Name: fact.DataName(spec), App: spec.GetApp(), PrivateSubjects: spec.GetPrivateSubjects(),
		Process: spec.GetProcess(), Zone: spec.GetEnv()["TZ"], ReleaseStep: spec.GetReleaseStep(),
	}
}

// Call is a caller and the grant that allows its call.
type Call struct {
	Caller *Caller
	Grant  *Grant
}

// Directory finds the provider of a capability, on this node or another.
type Directory interface {
	// Find returns the provider of a call's grant. It implements the interface of the grant's type,
	// such as [KV]. The error is an [*Error]: Unavailable if the provider is stopped or no node runs
	// it, UnknownGrant if there is no such provider.
	Find(c Call) (any, error)
}

// Enclosure is a [Directory] whose guests must reach nothing outside of the cluster. A session asks
// it about the calls that need no provider.
type Enclosure interface {
	// Refuse records a call that would have left, and returns its error.
	Refuse(what string) *Error
}

// Find returns the provider of a call as T, which is the interface of the grant's type.
func Find[T any](d Directory, c Call) (none T, _ error) {
	found, err := d.Find(c)
	if err != nil {
		return none, err
	}
	p, ok := found.(T)
	if !ok {
		return none, Errorf(Internal, "provider %q doesn't implement %s", c.Grant.GetCapabilityId(), reflect.TypeFor[T]())
	}
	return p, nil
}
