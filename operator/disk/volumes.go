package disk

import (
	"math"
	"slices"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// ForVolumes returns how many bytes of volumes fit on the needed number of disks, or on all if
// there are fewer. There must be a report, which is nil for a disk of unknown size.
//
// Large files leave twice the reserve, like all blobs. Small files are rows, and leave one and a
// half. So a volume never takes the last room of an app's databases.
func ForVolumes(reports []*pb.DiskBudget, needed int) (forRows, forBlobs int64) {
	leaving := func(halfReserves int64) int64 {
		rooms := make([]int64, len(reports))
		for n, r := range reports {
			if r == nil {
				rooms[n] = math.MaxInt64
			} else if r.GetFree() > 0 { // beyond the reserve
				rooms[n] = max(0, r.GetFree()+r.GetHistory()+r.GetReserve()-halfReserves*r.GetReserve()/2)
			}
		}
		slices.Sort(rooms)
		return rooms[max(0, len(rooms)-needed)]
	}
	return leaving(3), leaving(4)
}
