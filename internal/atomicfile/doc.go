// Package atomicfile changes files so that a crash or power failure leaves each change whole or
// absent. It is the only package of a node that syncs.
//
//   - [Write] and [Place] replace a file.
//   - A [Log] appends records, and [Scan] finds them again, as well as a torn end or damage.
//   - [Contents] stores files under their hashes.
//   - [Checksum] and [Envelope] show that a disk has returned other bytes.
//
// The formats of records belong to the callers, and so does the repair of damage. Package disktest
// simulates power failures for all of this.
package atomicfile
