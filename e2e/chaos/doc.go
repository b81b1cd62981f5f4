// Package chaos injects random faults into real clusters, and checks that no instance is lost or
// duplicated.
//
// A [Storm] consists of rounds. In each round, clients start and stop instances and drain nodes,
// while the nemesis injects faults: it kills, pauses and isolates nodes, and disturbs their links,
// disks and clocks. Then all faults end. Once the cluster has recovered, every acknowledged
// instance must run exactly once, and no stopped one. Updates must have ended with one version, and
// schedules must have run as docs/reference/guests.md promises ([Job]).
//
// Meanwhile, guests on all nodes transfer money in a replicated database. After each round, all
// copies of it must be the same, and [CheckBooks] compares them with what the guests were told.
// During and after the faults, the database is also restored to random moments of the whole storm.
// [CheckCopy] compares each result with what was acknowledged by then. Other guests send jobs,
// also in transactions, and [CheckLetters] compares those with the ones that have run.
//
// With three voters, rounds may instead have two overlapping faults that also destroy data
// (overlap.go, harm.go). Then each [Clerk] stores keys, blobs, secrets, tokens or releases, and
// checks that they survive. Some clerks use the bindings of a script. The cluster must heal before
// the next round (healing.go). On five hosts of different sizes, votes and data move too
// (sizes.go).
//
// The seed determines the faults ([Plan]). All requests, faults and observations are recorded in a
// [History], a file with a JSON object per line. [Check] finds violations in a history. It is a
// pure function that doesn't need a cluster.
//
// The check for duplicates doesn't rely on the leader. Each guest prints a random nonce, so two
// copies of an instance print different ones. The nemesis also asks each agent directly, and counts
// the guests in a node's memory.
//
// The check doesn't cover lists of instances during a fault, which may be outdated.
package chaos
