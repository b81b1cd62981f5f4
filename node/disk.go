package node

import (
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
		voters := d.cluster.Voters()
		var full []string
		for _, id := range voters {
			if d.cramped(id) {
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
		return capability.Errorf(capability.Exhausted,
			"the disk of node %s is nearly full; guests can only delete %s until there is space in its data directory",
			strings.Join(full, " and node "), data)
	}
}

// cramped reports whether the disk of a voter is nearly full. Other voters report that every few
// seconds.
func (d disks) cramped(nodeID string) bool {
	if nodeID == d.nodeID {
		return d.own.NearlyFull() != ""
	}
	return d.vitals(nodeID).GetDiskNearlyFull()
}
