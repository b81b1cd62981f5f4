package rig

import (
	"fmt"
	"io"
	"time"
)

// Disk is a simulated disk that can hang, fail, fill up and lose power. A node uses it if it is the
// disk of its [Host]. A process that waits for it can be killed. Package diskserver has the rules.
type Disk struct {
	t        T
	path     string
	commands io.WriteCloser
	answers  io.Reader
}

// DiskFault is a way in which a [Disk] fails. Reads keep working, as if from the page cache.
type DiskFault string

// The faults of a disk.
const (
	DiskHangs    DiskFault = "hang"       // all changes and syncs wait
	SyncsHang    DiskFault = "hang-syncs" // only syncs wait
	DiskFails    DiskFault = "fail"       // all changes and syncs return EIO
	SyncsFail    DiskFault = "fail-syncs" // syncs return EIO, and their pages are never stored
	DiskReadOnly DiskFault = "read-only"  // all changes and syncs return EROFS
)

// Break gives the disk a fault, in place of any earlier one.
func (d *Disk) Break(fault DiskFault) { d.must(string(fault)) }

// Repair ends the fault. Calls that hang continue.
func (d *Disk) Repair() { d.must("repair") }

// DiskCall is a kind of call that a [Disk] gets.
type DiskCall string

// The calls that can be degraded. Cached pages need no read: see [Disk.DropCaches].
const (
	DiskReads  DiskCall = "reads"
	DiskWrites DiskCall = "writes" // and all other changes
	DiskSyncs  DiskCall = "syncs"
)

// Degrade delays each call of a kind, and then lets a percentage of them return EIO. It replaces
// the earlier values for that kind, also for the calls that wait. Repair ends it.
func (d *Disk) Degrade(call DiskCall, delay time.Duration, failing float64) {
	d.must(fmt.Sprint("degrade ", call, " ", int64(delay), " ", failing))
}

// Fill takes all free space, as another program would.
func (d *Disk) Fill() { d.must("fill") }

// Free undoes Fill.
func (d *Disk) Free() { d.must("free") }

// Sync stores all changes. Call it after the test itself has written files.
func (d *Disk) Sync() { d.must("sync") }

// LosePower loses a random part of what wasn't synced, or all of it with the seed 0. It also ends
// the fault. Kill the disk's node first.
func (d *Disk) LosePower(seed uint64) { d.must(fmt.Sprint("lose-power ", seed)) }

func (d *Disk) must(command string) {
	if err := d.send(command); err != nil {
		d.t.Errorf("tell the disk at %s to %s: %v", d.path, command, err)
	}
}

func (d *Disk) send(command string) error {
	if _, err := fmt.Fprintln(d.commands, command); err != nil {
		return err
	}
	_, err := d.answers.Read([]byte{0})
	return err
}
