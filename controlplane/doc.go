// Package controlplane does the leader's work: it places, stops, recovers and relocates instances.
//
// Every node runs a [Server]. On voters it collects the reports of all agents in a ledger (package
// ledger), so that a newly elected leader starts with a warm copy. Only the leader acts on it.
//
// A new leader passes its Raft barrier, raises the term at every live agent and asks each for its
// instances. Until all have answered, or two seconds have passed, the leader is recovering: reads
// and orders for known instances work, and orders for unknown instances wait.
//
// The ledger is a cache of what agents reported, and voters store only their copies of silent
// nodes. The metadata, such as which nodes exist, is in the Raft log; instances never are.
//
// Server passes each call on to a part of the current term. lead.go begins and ends terms, and
// parts.go creates their parts. The parts are in packages by subject, and each imports only those
// before it: view, leadership, routing, providers, modules, instances, nodes and apps. Queries
// about the whole cluster, such as its status, problems and logs, stay in this package. DESIGN.md
// has the map.
//
//test:core
package controlplane
