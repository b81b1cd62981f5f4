// Package node assembles a node from its parts, runs it and shuts it down.
//
// [Run] opens the files on disk, creates the parts and starts them in the order of their
// dependencies. When the node leaves, it moves the instances to other nodes, transfers leadership
// and vote, and stops the parts in reverse order.
//
// The type node only connects the parts. What concerns several of them, such as leaving or the
// room on the disk, is a small type here that gets just those.
package node
