package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Guests can't store more keys or rows unless most voters have more free space than a tenth of
// their disks, within these limits. Nor can they write more to their files while that is so on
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
	if size == 0 || free >= diskReserve(size) {
		return ""
	}
	return fmt.Sprintf("only %s of %s are free in %s", humanize.IBytes(free), humanize.IBytes(size), dir)
}

func diskReserve(size uint64) uint64 { return max(leastReserve, min(mostReserve, size/10)) }

// disks knows how much room this node and the other voters have.
type disks struct {
	dir, nodeID string
	cluster     *cluster.Cluster
	vitals      func(nodeID string) *pb.NodeVitals
}

// spare returns how large the history of the databases may be, given its size. It gets a tenth of
// the disk, and gives way before the disk is nearly full.
func (d disks) spare(used int64) int64 {
	free, size := diskSpace(d.dir)
	if size == 0 {
		return mostReserve
	}
	return max(0, min(int64(size/10), used+int64(free)-2*int64(diskReserve(size))))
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
		return nearlyFull(d.dir)
	}
	return d.vitals(nodeID).GetDiskNearlyFull()
}

// room returns an error unless the disk has room for more blobs. They leave twice the reserve, so
// keys and rows can still be written when blobs can't.
func (d disks) room(bytes int64) error {
	free, size := diskSpace(d.dir)
	if reserve := 2 * diskReserve(size); size > 0 && free < reserve+uint64(max(bytes, 0)) {
		return fmt.Errorf("its disk has %s free, and blobs must leave %s; delete blobs, or enlarge the disk",
			humanize.IBytes(free), humanize.IBytes(reserve))
	}
	return nil
}
