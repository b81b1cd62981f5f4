// Package data runs the real Raft groups of the keys and the databases on three hosts in one
// process, and injects two overlapping faults at a time.
//
// Raft, both replicas and their files are real. The network is in memory (network.go), and a
// stand-in for the metadata's leader names the voters (sim.go). Each seed produces a schedule of
// rounds (plan.go). Hosts are killed, stopped in order and cut off. Their disks are wiped, and
// files are deleted, changed, cut or replaced by older ones (nemesis.go). No round destroys two
// copies of one group, so the cluster must recover without an operator. Hosts verify their copies
// and take snapshots at random moments (host.go).
//
// Clients write and read all the time (load.go). No acknowledged write may be lost, and no read may
// return a damaged or outdated value. No host may report damage in a copy that no fault has struck.
// After each round, all hosts must become ready, and Verify must find nothing.
//
// Schedules with loans have another load (loans.go): a process borrows the writer's turn, while
// other guests, a queue, dumps and restores use its database. All calls must be linearizable
// (ledger.go). Links have a delay, lines stall and break (weather.go), and five hosts may vote.
// Half of the copies of the process commit early (early.go).
//
// Schedules with moves have a fourth host (moves.go). A vote moves during the faults, and the
// former voter deletes its copies before it is chosen again.
//
// A schedule runs in a testing/synctest bubble, with a tenth of Raft's timeouts. Time stands still
// there while a goroutine waits for a mutex, so none may be held during a call to another host.
// With -sim.realtime, schedules compete for the processors instead. That finds races within Raft,
// but on a machine that is too busy, no group keeps a leader. The seed determines the faults, but
// not what they interrupt, and may need several runs to reproduce a violation.
//
// The simulation doesn't cover the metadata's own group, how its leader chooses voters, gossip, or
// package provider. A killed host closes its files, so there are no torn writes, and a missing
// fsync goes unnoticed. A host whose files are damaged while it is down has written its mark last.
// Disks never hang or fill up, and all hosts share one clock.
//
//test:norace
//test:later
package data
