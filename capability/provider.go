package capability

// Caller is the instance that makes a call.
type Caller struct {
	InstanceID string
	Name       string // shared by all its replicas
	App        string // of which it is a component; empty for none
}

// Call is a caller and the grant that allows its call.
type Call struct {
	Caller *Caller
	Grant  *Grant
}

// Directory finds the provider of a capability, on this node or another. It returns an [*Error]:
// Unavailable if the provider is stopped or no node runs it, UnknownGrant if there is no such
// provider.
type Directory interface {
	KV(c Call) (KV, error)
	HTTP(c Call) (HTTP, error)
	Messaging(c Call) (Messaging, error)
	SQL(c Call) (SQL, error)
	TCP(c Call) (TCP, error)
}
