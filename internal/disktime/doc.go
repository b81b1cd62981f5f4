// Package disktime times the reads, writes and syncs in the data directory of this process.
//
// It is one meter for the whole process, like the kernel's own counters: a node has one data
// directory, and its files are opened in too many places to pass a meter along. The totals only
// grow, so any number of readers can follow them.
package disktime
