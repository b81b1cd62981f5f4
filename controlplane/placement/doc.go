// Package placement chooses the nodes on which instances run, and says why none can take one.
//
// It does no I/O. The leader describes each node as a [Candidate], and reserves the nodes that
// [Place] returns in its ledger. [Fit] tells in advance whether a whole release finds room.
package placement
