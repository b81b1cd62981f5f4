// Package providers configures the providers of capabilities, and tells the nodes where they run.
//
// The [Registry] answers questions from the metadata. The [Keeper] of a term changes providers,
// sends their table to all nodes, and founds the Raft groups that grants need. [NewService] returns
// the gRPC service.
//
// Package provider runs the providers on each node.
//
//test:core
package providers
