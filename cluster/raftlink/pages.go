package raftlink

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"os"
	"slices"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

// These are the sizes and offsets of bbolt's file format, version 2.
const (
	pageHeader   = 16 // id, kind, number of elements, number of further pages
	elementSize  = 16
	bucketHeader = 16 // root page, sequence; without a root page, the only leaf follows

	atKind     = 8
	atCount    = 10
	atOverflow = 12

	atPageSize = pageHeader + 8 // in the two meta pages
	atRoot     = pageHeader + 16
	atPages    = pageHeader + 40
	atCommit   = pageHeader + 48
	atMetaSum  = pageHeader + 56
	metaSize   = atMetaSum + 8

	branchPage = 1
	leafPage   = 2
	metaPage   = 4

	firstCommit = 2  // creates the buckets
	maxDepth    = 32 // of a tree
)

// These are the buckets of raft-boltdb.
const (
	entriesBucket = "logs"
	valuesBucket  = "conf"
)

var native = binary.NativeEndian

// errEnough ends a walk early.
var errEnough = errors.New("enough")

// pages reads the newest commit of a bbolt file without bbolt, and trusts none of its bytes.
//
// bbolt trusts all of them. On damage it may panic in a goroutine of its own, overflow the stack,
// keep its locks, or silently go back one commit. So it only gets to see pages that were checked.
type pages struct {
	file    *os.File
	size    uint64 // of a page
	count   uint64
	commit  uint64
	buckets map[string][]byte
	seen    map[uint64]bool // finds pages that are used twice; nil not to look
}

// element is a key with its value in a leaf, or with the page below it in a branch.
type element struct {
	key, value []byte
	child      uint64
}

// walk describes a visit of the keys of a tree from one key to another, including both.
type walk struct {
	from, to []byte // nil for no limit
	buckets  bool   // the values are buckets
	visit    func(key, value []byte) error
}

// readPages reads both meta pages and the list of buckets.
func readPages(file *os.File, seen map[uint64]bool) (*pages, error) {
	p := &pages{file: file, buckets: map[string][]byte{}, seen: seen}
	var root uint64
	for id := range uint64(2) {
		var meta [metaSize]byte
		if _, err := file.ReadAt(meta[:], int64(id*p.size)); err != nil {
			return nil, ReadError(file.Name(), err)
		}
		sum := fnv.New64a()
		sum.Write(meta[pageHeader:atMetaSum])
		if native.Uint64(meta[atMetaSum:]) != sum.Sum64() || native.Uint64(meta[:]) != id || native.Uint16(meta[atKind:]) != metaPage {
			return nil, p.bad(id)
		}
		if commit := native.Uint64(meta[atCommit:]); commit >= p.commit {
			p.size, p.count, p.commit = uint64(native.Uint32(meta[atPageSize:])), native.Uint64(meta[atPages:]), commit
			root = native.Uint64(meta[atRoot:])
		}
	}
	err := p.descend(root, nil, nil, 0, walk{buckets: true, visit: func(name, bucket []byte) error {
		p.buckets[string(name)] = bucket
		return nil
	}})
	if err == nil && p.commit >= firstCommit && (p.buckets[entriesBucket] == nil || p.buckets[valuesBucket] == nil) {
		err = p.bad(root)
	}
	return p, err
}

func (p *pages) bad(id uint64) error { return damage.Errorf(p.file.Name(), "page %d is invalid", id) }

// checkLength returns an error if the file was deleted, replaced or cut off.
func (p *pages) checkLength() error {
	size, err := InPlace(p.file)
	if err == nil && uint64(size) < p.count*p.size {
		return damage.Errorf(p.file.Name(), "it has %d of %d bytes", size, p.count*p.size)
	}
	return err
}

// walk checks the pages of a bucket that lead to some keys, and visits those keys.
func (p *pages) walk(name string, w walk) (err error) {
	switch bucket := p.buckets[name]; {
	case bucket == nil: // a new file
	case len(bucket) == bucketHeader:
		err = p.descend(native.Uint64(bucket), nil, nil, 0, w)
	default:
		leaf := bucket[min(bucketHeader, len(bucket)):]
		all, used := elementsOf(leaf, false)
		if used == 0 || used != uint64(len(leaf)) || native.Uint64(bucket) != 0 || native.Uint16(leaf[atKind:]) != leafPage {
			return damage.Errorf(p.file.Name(), "bucket %s is invalid", name)
		}
		err = w.visitAll(all)
	}
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// descend walks the tree below a page, whose keys must begin with first and stay below limit.
func (p *pages) descend(id uint64, first, limit []byte, depth int, w walk) error {
	page, err := p.read(id)
	if err != nil {
		return err
	}
	all, used := elementsOf(page, w.buckets)
	leaf := native.Uint16(page[atKind:]) == leafPage
	switch {
	case depth > maxDepth, used <= uint64(len(page))-p.size:
		return p.bad(id)
	case len(all) == 0:
		if depth > 0 || !leaf || bytes.Count(page[used:], []byte{0}) != len(page[used:]) {
			return p.bad(id)
		}
	case first != nil && !bytes.Equal(all[0].key, first), limit != nil && bytes.Compare(all[len(all)-1].key, limit) >= 0:
		return p.bad(id)
	}
	if leaf {
		return w.visitAll(all)
	}
	for at, e := range all {
		next := limit
		if at+1 < len(all) {
			if next = all[at+1].key; bytes.Compare(next, w.from) <= 0 {
				continue
			}
		}
		if err := p.descend(e.child, e.key, next, depth+1, w); err != nil || w.ends(next) {
			return err
		}
	}
	return nil
}

// read returns a page with the further pages that belong to it.
func (p *pages) read(id uint64) ([]byte, error) {
	if id >= p.count {
		return nil, p.bad(id)
	}
	page := make([]byte, p.size)
	if _, err := p.file.ReadAt(page, int64(id*p.size)); err != nil {
		return nil, ReadError(p.file.Name(), err)
	}
	further := uint64(native.Uint32(page[atOverflow:]))
	if native.Uint64(page) != id || id+further >= p.count {
		return nil, p.bad(id)
	}
	for used := id; p.seen != nil && used <= id+further; used++ {
		if p.seen[used] {
			return nil, p.bad(used)
		}
		p.seen[used] = true
	}
	page = slices.Grow(page, int(further*p.size))[:(further+1)*p.size]
	_, err := p.file.ReadAt(page[p.size:], int64((id+1)*p.size))
	return page, ReadError(p.file.Name(), err)
}

// elementsOf returns the elements of a page and the number of bytes in use, or 0 if the page is
// invalid. bbolt writes keys in order and without gaps, so each changed length shows.
func elementsOf(page []byte, buckets bool) (all []element, used uint64) {
	if len(page) < pageHeader {
		return nil, 0
	}
	kind, count := native.Uint16(page[atKind:]), uint64(native.Uint16(page[atCount:]))
	used = pageHeader + count*elementSize
	if kind != leafPage && kind != branchPage || used > uint64(len(page)) {
		return nil, 0
	}
	all = make([]element, count)
	for n := range count {
		at := pageHeader + n*elementSize
		field := func(n uint64) uint64 { return uint64(native.Uint32(page[at+4*n:])) }
		offset, key, value := field(0), field(1), uint64(0)
		if kind == branchPage {
			all[n].child = native.Uint64(page[at+8:])
		} else if offset, key, value = field(1), field(2), field(3); (field(0)&1 == 1) != buckets {
			return nil, 0
		}
		if at+offset != used || key == 0 || used+key+value > uint64(len(page)) {
			return nil, 0
		}
		all[n].key, all[n].value = page[used:used+key], page[used+key:used+key+value]
		if used += key + value; n > 0 && bytes.Compare(all[n-1].key, all[n].key) >= 0 {
			return nil, 0
		}
	}
	return all, used
}

func (w walk) ends(key []byte) bool { return w.to != nil && bytes.Compare(key, w.to) > 0 }

func (w walk) visitAll(all []element) error {
	for _, e := range all {
		if w.visit == nil || w.ends(e.key) {
			break
		}
		if bytes.Compare(e.key, w.from) < 0 {
			continue
		}
		if err := w.visit(e.key, e.value); err != nil {
			return err
		}
	}
	return nil
}
