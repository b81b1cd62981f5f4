package health

import (
	"slices"
	"time"
)

const (
	// errorWeight is the number of bad ticks that a tick with an error counts for.
	errorWeight = 4
	// A disk gets the time that a slow one needs for the node's own bytes, up to mostBacklog.
	slowDiskRate, mostBacklog = 10 << 20, 5 * time.Second
	// unheard stands for the disks of peers that don't tell how fast they are.
	unheard = 500 * time.Millisecond
)

// DiskWork describes what a node's disk has done in one tick.
type DiskWork struct {
	// Took is how long a read, write or sync takes at present. One in flight counts with its age.
	Took   time.Duration
	Failed bool
	// Bytes were read or written by the node.
	Bytes uint64
	// Peers has what other nodes have recently told about their disks.
	Peers []time.Duration
}

// Disk is the score of a node's own disk.
type Disk struct {
	Score

	// backlog is the time that the node's own bytes may still need. excuse is the largest backlog
	// since the slow work began, and excusedFor its age.
	backlog, excuse, excusedFor time.Duration
	finding                     Finding
}

// After returns the score one tick later.
func (d Disk) After(w DiskWork) Disk {
	needed := min(float64(w.Bytes)/slowDiskRate, mostBacklog.Seconds())
	d.backlog = min(max(d.backlog-Tick, 0)+time.Duration(needed*float64(time.Second)), mostBacklog)
	d.excusedFor += Tick
	if d.backlog >= d.excuse || d.excusedFor > w.Took+2*Tick {
		d.excuse, d.excusedFor = d.backlog, 0
	}
	usual := unheard
	if len(w.Peers) > 0 {
		usual = slices.Sorted(slices.Values(w.Peers))[len(w.Peers)/2] // of two, the slower one
	}
	bad, symptom := 0.0, SlowDisk
	if w.Failed {
		bad, symptom = errorWeight, FailingDisk
	} else if w.Took > max(Noticeable, timesWorse*usual)+d.excuse {
		bad = 1
	}
	if !d.sick() {
		d.finding = Finding{Symptom: symptom, Took: w.Took, Usual: usual}
	}
	d.Score = d.after(bad)
	return d
}

// Finding returns the finding about the disk of a node, if there is one.
func (d Disk) Finding(nodeID string) (Finding, bool) {
	d.finding.NodeID = nodeID
	return d.found(d.finding)
}
