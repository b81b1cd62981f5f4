// Package capability checks what a guest may do outside its own memory, and calls the provider that
// does it.
//
// A [Grant] lets one instance use one provider, within the permissions it lists. [Compile] turns
// the grants of an instance into [Rights]. Each call is checked against them twice: by the
// [Session] of the instance, and again on the node that runs the provider. Without a grant, nothing
// is allowed. Grants can change while the guest runs and apply from its next call on. A revoked
// subscription also ends a call that waits for its messages.
//
// Each type of provider declares its permissions, backends, settings, quotas and the place of its
// data in a file type_NAME.go. The code for grants and settings reads these declarations, and so do
// the leader and the command line.
//
// The providers of a type implement one small interface, such as [KV]. Their engines are in the
// directory store. A Session finds them through a [Directory], which hides on which node they
// run. Every failure is an [*Error] with the [Status] that the guest gets.
//
// The package doesn't access guest memory (package runtime does), and knows nothing about nodes,
// gossip or Raft.
//
//test:core
package capability
