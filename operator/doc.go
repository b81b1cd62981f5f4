// Package operator implements the operator commands: manual tools for diagnosis and repair.
//
// It changes a node's log level and collects debug data from it. For the quorum, it lists and
// removes voters, transfers leadership, saves and restores the metadata, and founds a new quorum
// after the old one is lost for good.
//
// It treats the three Raft groups as one. The leader counts their copies (census.go), a voter is
// ready when all its copies are current (ready.go), each node verifies its own (verify.go), and a
// node is removed when none of them needs it (remove.go). Package raftcopy heals the copies.
// An operator moves all leaders at once (transfer.go).
//
// Whether a new quorum may be founded is a pure decision over a [survey] of all reachable nodes. It
// is rejected while a leader or enough live voters exist, and on a node that lacks log entries that
// another one has. Package cluster then does the work. The keys and the databases continue with
// their newest copy (refound.go).
package operator
