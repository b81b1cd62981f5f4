// Package sim simulates whole clusters in one process, and injects faults.
//
// Each seed produces a schedule: a number of nodes, clients that start and stop instances and drain
// nodes, and rounds of faults. The nodes run the real control plane, agents, journals and guests in
// a testing/synctest bubble, where a minute passes in a fraction of a second. The network
// (network.go), Raft (raft.go) and gossip (cluster.go) are simulated. The real scores find sick
// hosts (scores.go). The faults and the checks are those of package
// [github.com/wasmatrix/wasmatrix/e2e/chaos], which tests real processes. In some schedules,
// instances must never run twice, and once.go checks that all the time. In some, the leader updates
// a group of instances (fleet.go), guests run at the times of cron (jobs.go), and an app with a
// step and a secret is deployed (releases.go), and so is a process with copies (copies.go).
//
// Other schedules have exactly three hosts, and two overlapping faults in each round. These also
// wipe disks and damage files (disk.go), while clients store secrets and releases. A wiped host
// returns as a new node, and takes over the vote of the old one (voters.go). A disk
// is destroyed only when no report of its node is late, and damage to a journal doesn't begin in
// the entries of the last second. docs/reference/reliability.md states what these two cases can
// lose.
//
// The seed determines the faults, the requests, and what happens to the n-th message of each kind
// between two nodes. It doesn't determine the order of goroutines that are due at the same time, or
// the jitter of retries. So a seed usually reproduces a violation, but not always.
//
// The simulation doesn't cover failures below the level of messages, such as torn writes or
// half-open connections. It also has no failing guests and no nodes that leave. Since Raft is
// simulated, it says nothing about Raft's files, about healing them, or about how package cluster
// chooses voters. It has no keys, volumes or tokens, and all nodes share one store of modules.
// Package [github.com/wasmatrix/wasmatrix/e2e/sim/data] simulates the keys and databases.
//
//test:norace
//test:later
package sim
