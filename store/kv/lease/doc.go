// Package lease lets the voters of the replicated keys read their own copies without asking.
//
// Voters give each other promises, which last for a second unless their holder returns them:
//
//   - Each voter promises to store no entry of a later term.
//   - The leader also promises to keep the voters as they are, and to commit no write before the
//     holder has heard which key it changes.
//
// A voter has a lease while it holds the promises of a majority that includes the leader. It counts
// itself as long as its term stays. No later leader can commit anything then.
//
// The grantor and the holder make all decisions, from plain values. A [Keeper] gives them clocks
// and connections. docs/internals/decisions/031-leases-for-keys.md lists the rules and their
// reasons.
//
// The package stores nothing, and knows neither Raft's types nor the values of keys.
package lease
