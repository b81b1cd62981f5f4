// Package fact has the rules for instance records: which of two records wins, how to index and
// select them, and which specs are valid.
//
// Only the agent that runs an instance writes its record (*pb.Instance). All other copies are
// caches. Published records are immutable; to change one, clone it. [Merge] chooses between two
// records of an instance in the same way on every node, in whatever order they arrive. [Index]
// finds records by ID, name and node. [KindOf] tells what the instances of a spec do.
//
// The package has no clock, I/O, locks or goroutines.
package fact
