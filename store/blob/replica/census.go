package replica

import (
	"cmp"
	"hash/maphash"
	"slices"

	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

// mark stands for a content in memory: a fingerprint of its hash, and flags in the lowest bits.
//
// Two contents very rarely share a fingerprint, and then their flags. That can keep a file or leave
// out one node's copy, but never deletes one. Each process has other fingerprints.
type mark uint64

const (
	onDisk   mark = 1 << iota
	inS3          // an object has it
	borrowed      // that object is in a former folder, which may be gone
	used          // a name has or claims it
	spared        // it stays on the disk for the history
	handled       // the current loop has dealt with it
	wanted        // the history needs it, and this node should fetch it
	tried         // this node has deleted it, or has looked for it

	surplus // the history names it, but S3 has no room for it

	flags mark = 0x1ff
)

var markSeed = maphash.MakeSeed()

func markOf(h content.Hash) mark { return mark(maphash.Bytes(markSeed, h[:])) &^ flags }

func (m mark) is(flag mark) bool { return m&flag != 0 }

func (m mark) compare(other mark) int { return cmp.Compare(m&^flags, other&^flags) }

// census is a set of contents that takes 8 bytes for each.
type census []mark

func (c *census) add(h content.Hash, flag mark) { *c = append(*c, markOf(h)|flag) }

// sort must be called between adding and finding.
func (c *census) sort() {
	slices.Sort(*c)
	merged := (*c)[:0]
	for _, m := range *c {
		if last := len(merged) - 1; last >= 0 && merged[last].compare(m) == 0 {
			merged[last] |= m
		} else {
			merged = append(merged, m)
		}
	}
	*c = merged
}

// set adds flags to a content if the set has it, and returns those that it had before.
func (c census) set(m, flag mark) (before mark) {
	if n, ok := slices.BinarySearchFunc(c, m, mark.compare); ok {
		before, c[n] = c[n]&flags, c[n]|flag
	}
	return before
}

// of returns the flags of a content.
func (c census) of(h content.Hash) mark { return c.set(markOf(h), 0) }

// addFiles adds the contents of a disk, and sorts the set.
func (c *census) addFiles(of *content.Store) error {
	defer c.sort()
	return of.Each(func(h content.Hash) error { c.add(h, onDisk); return nil })
}
