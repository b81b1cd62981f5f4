// Package health finds a sick host by its symptoms.
//
// A [Score] is a bucket that bad moments fill quickly, and that leaks slowly. So a fault counts
// although it pauses. A moment is bad if work on one host takes several times as long as on its
// peers, and long enough for visitors to notice. The first condition protects a slow cluster, and
// the second a fast one. A host's own load is an excuse.
//
// Each node scores its own [Disk], and each voter the [Links] to other nodes. A full bucket is a
// [Finding]. Gossip carries the findings, and [Decide] turns them into the hosts that are set
// aside. Each node decides by itself, since the leader may be the sick one.
//
// All functions are pure, and time passes only in ticks. The package measures nothing and moves
// nothing: cluster/DESIGN.md lists who does. No lease or fence depends on it.
//
//test:core
package health
