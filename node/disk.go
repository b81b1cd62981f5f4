package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/operator/disk"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// disks knows how much room this node and the other voters have.
type disks struct {
	own     *disk.Budget
	nodeID  string
	cluster *cluster.Cluster
	vitals  func(nodeID string) *pb.NodeVitals
}

// votersFull returns a function that returns an error unless most voters, which would store the
// keys or rows of guests, have space for them.
func (d disks) votersFull(data string) func() error {
	return func() error {
		full := d.lacking(d.cramped)
		if len(full) == 0 {
			return nil
		}
		return capability.Errorf(capability.Exhausted,
			"the disk of node %s is nearly full; guests can only delete %s until there is space in its data directory",
			strings.Join(full, " and node "), data)
	}
}

// lend returns an error unless this node and most voters have room for a transaction that deletes
// rows.
func (d disks) lend(here, elsewhere int64) error {
	lacks := func(id string) bool {
		cramped := d.cramped(id) // which also asks this node's histories for their room
		if id == d.nodeID {
			return !disk.Lends(d.own.Report(), here)
		}
		report := d.vitals(id).GetDisk() // nil until the node has reported
		return report == nil && cramped || !disk.Lends(report, elsewhere)
	}
	full := d.lacking(lacks)
	if len(full) == 0 && lacks(d.nodeID) {
		m, _ := d.cluster.Member(d.nodeID)
		full = []string{m.Name}
	}
	if len(full) == 0 {
		return nil
	}
	return fmt.Errorf("the disk of node %s is too full", strings.Join(full, " and node "))
}

// lacking returns the names of the voters that lack room, or nil if most voters are alive and have
// it.
func (d disks) lacking(lacks func(nodeID string) bool) (full []string) {
	voters := d.cluster.Voters()
	for _, id := range voters {
		if lacks(id) {
			m, _ := d.cluster.Member(id)
			full = append(full, m.Name)
		}
	}
	if len(full) == 0 {
		return nil
	}
	roomy := slices.DeleteFunc(slices.Clone(voters), func(id string) bool {
		m, _ := d.cluster.Member(id)
		return m.State != "alive" || slices.Contains(full, m.Name)
	})
	if len(roomy) > len(voters)/2 {
		return nil
	}
	return full
}

// cramped reports whether the disk of a voter is nearly full. Other voters report that every few
// seconds.
func (d disks) cramped(nodeID string) bool {
	if nodeID == d.nodeID {
		return d.own.NearlyFull() != ""
	}
	return d.vitals(nodeID).GetDiskNearlyFull()
}

// volumeRoom returns how many more bytes of volumes most voters can store.
func (d disks) volumeRoom() (forRows, forBlobs int64) {
	voters, reports := d.cluster.Voters(), []*pb.DiskBudget{d.own.Report()}
	for _, id := range voters {
		if m, _ := d.cluster.Member(id); id != d.nodeID && m.State == "alive" {
			reports = append(reports, d.vitals(id).GetDisk())
		}
	}
	return disk.ForVolumes(reports, len(voters)/2+1)
}
