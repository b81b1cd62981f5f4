// Package raftcopy runs Raft on one node's copy of a group. The metadata, the keys and the
// databases each have one, so they all behave alike towards operators.
//
// Raft assumes that a voter never forgets an entry or a vote. A voter that did could elect a leader
// that lacks acknowledged writes. So a [Guard] keeps a [Mark] outside of the copy, which says how
// far the log has been. A node whose log is deleted, cut, stale or quarantined as damaged abstains
// from elections until a leader has sent it everything again.
//
// A [Seat] is the copy while Raft runs on it. It checks that the copy is current, and decides when
// a damaged copy can be replaced without costing the quorum. It also makes all transfers of the
// leadership, to the voters that package succession chooses.
//
// The package doesn't open the stores, and doesn't choose the members.
//
//test:core
package raftcopy
