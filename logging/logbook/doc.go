// Package logbook keeps what a node's instances have done in the last days: their output, requests,
// runs and slow statements.
//
// A [Source] collects the entries of one instance in memory, and never waits for the disk. Every
// second, the [Book] appends them to the open segment of their app. A full or old segment is
// compressed, and gets an index of its request ids. Only that step syncs, so a power failure may
// take the last half minute.
//
// Each app has three tracks of segments: for errors and what was slow, for everything else, and for
// the counts behind its charts. If room is short, the largest track of the largest app loses its
// oldest segment. So a flood displaces neither another app nor yesterday's error. Whatever is
// dropped, deleted early or damaged becomes a gap that searches show.
//
// Nothing is replicated: the control plane asks all nodes, and calls [Merge]. Callers remove
// secrets before they add an entry.
package logbook
