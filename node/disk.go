package node

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Guests can't store more keys or rows while the disk of a voter has less free space than a tenth
// of its size, within these limits. Nor can they write more to their files while that is so on
// their own node. The rest is for the journal, the logs of Raft and snapshots. Their files grow by
// 16 MiB at a time.
const (
	leastReserve = 64 << 20
	mostReserve  = 1 << 30
)

// nearlyFull reports whether the disk of a directory has only the reserve left. It is false if the
// disk's size is unknown.
func nearlyFull(dir string) bool { return littleSpace(dir) != "" }

// littleSpace returns how much space the disk of a directory has, or "" if that is more than the
// reserve or unknown.
func littleSpace(dir string) string {
	free, size := diskSpace(dir)
	if size == 0 || free >= max(leastReserve, min(mostReserve, size/10)) {
		return ""
	}
	return fmt.Sprintf("only %s of %s are free in %s", humanize.IBytes(free), humanize.IBytes(size), dir)
}

// votersFull returns a function that returns an error if a voter, which would store the keys or
// rows of guests, has a nearly full disk.
func (n *node) votersFull(data string) func() error {
	return func() error {
		name := n.fullVoter()
		if name == "" {
			return nil
		}
		return capability.Errorf(capability.Exhausted,
			"the disk of node %s is nearly full; guests can only delete %s until there is space in its data directory", name, data)
	}
}

// fullVoter returns the name of a voter whose disk is nearly full, or "". Other voters report that
// every few seconds.
func (n *node) fullVoter() string {
	if nearlyFull(n.cfg.DataDir) {
		return n.cfg.NodeName
	}
	for _, id := range n.cluster.Voters() {
		if m, ok := n.cluster.Member(id); ok && n.control.Vitals(id).GetDiskNearlyFull() {
			return m.Name
		}
	}
	return ""
}
