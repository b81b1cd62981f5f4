// Package overlay lets a trial of a new version read production's data, and change nothing.
//
// An [Overlay] takes the place of the node's providers:
//
//   - Replicated databases, with their jobs, begin as they were at one moment. Transactions stay in
//     a sandbox.
//   - Keys and blobs are read from the real providers, so production's later writes show. The
//     trial's own writes hide them, and count against no quota.
//   - Messages go nowhere, and none arrive.
//   - All other calls are refused and recorded. Even a GET can have effects.
//
// A trial gives way to production: it never waits for memory, and stops early when the disk fills.
// Such a failure says nothing about the new version, so [Overlay.Doubt] reports it.
package overlay
