// Package cluster tracks which nodes exist, which are alive, and which one leads.
//
// Gossip (memberlist) finds nodes and detects dead ones. Raft elects the leader among a few voters
// and replicates the metadata. Both identify nodes by id, and Raft takes addresses from gossip, so
// nodes may come back at other addresses. Every node runs Raft, but only those that the leader adds
// are voters ([planVoters] chooses them). The others learn from gossip who leads.
//
// memberlist forgets dead nodes, so the package keeps redialing them. That is how a cluster heals
// after a partition. Two clusters never merge.
//
// The package doesn't know what runs on the nodes and makes no decisions about it.
//
//test:core
package cluster
