package volume

import (
	"context"

	"github.com/wasmatrix/wasmatrix/internal/ram"
)

const (
	// nameMemory is about what a name takes here and in the guest's file system, in bytes.
	nameMemory = 1 << 10
	// treeMemory is at most what a name takes in each further file system.
	treeMemory = 512
	// nameText is how many bytes of a name and its target nameMemory includes.
	nameText = 256
	// dirtyCopies is how often changed contents are in memory: a batch has its own copy.
	dirtyCopies = 2
)

// openAccounts charges the volume to the node's budget, until its life ends or release is called.
func (v *Volume) openAccounts() (release func()) {
	open := func(p ram.Purpose) *ram.Account {
		return v.cfg.Memory.Open(ram.Use{App: v.cfg.App, For: p, Heap: true})
	}
	v.forNames, v.cache.forDirty, v.cache.forClean = open(ram.Volumes), open(ram.Volumes), open(ram.Caches)
	v.forLoads = open(ram.Volumes)
	remove := v.cfg.Memory.OnShortage(func(bytes int64) {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.cache.shrink(max(v.cache.clean-int(bytes), 2*chunkSize)) // small reads must not load a chunk each
	})
	charged, release := context.WithCancel(v.life)
	context.AfterFunc(charged, func() {
		remove()
		v.mu.Lock()
		v.cache.shrink(0) // the volume may stay reachable after its charges have ended
		v.mu.Unlock()
		v.forNames.Close()
		v.cache.forDirty.Close()
		v.cache.forClean.Close()
	})
	return release
}

// AddTree charges the names for the file system of a further guest, or returns why they don't fit.
func (v *Volume) AddTree() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if need := int64(v.names) * treeMemory; !v.forNames.Try(need) {
		return v.forNames.Refuse(need) //nolint:wrapcheck // it explains itself
	}
	v.moreTrees++
	return nil
}

// RemoveTree notes that the first guest, or one of [Volume.AddTree], has ended.
func (v *Volume) RemoveTree() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.moreTrees--
	v.chargeNamesLocked()
}

func (v *Volume) perNameLocked() int64 { return nameMemory + max(v.moreTrees, 0)*treeMemory }

func (v *Volume) chargeNamesLocked() { v.forNames.Set(int64(v.names)*v.perNameLocked() + v.longTexts) }

// shrink drops stored chunks until at most so many bytes of them are left, and updates the charges.
func (all *cache) shrink(most int) {
	for all.clean > most {
		all.drop(all.recent.Front().Value.(*chunk))
	}
	all.forClean.Set(int64(all.clean))
	all.forDirty.Set(dirtyCopies * int64(all.dirty))
}

// admits reports whether another chunk may change. One always may, so a shortage of memory makes
// writes slow, but doesn't fail them.
func (all *cache) admits() bool {
	return all.dirty < 2*chunkSize || all.dirty < dirtyBytes && all.forDirty.Try(dirtyCopies*chunkSize)
}
