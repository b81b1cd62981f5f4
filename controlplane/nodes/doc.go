// Package nodes records which nodes belong to the cluster during one term of a leader.
//
// The [Registrar] writes nodes into the metadata, and decides what a returning node keeps. The
// [MemberWatch] records who joins and leaves. The [LossWatch] declares a node lost once most voters
// miss it.
//
// Package instances moves the instances of lost and drained nodes.
//
//test:core
package nodes
