package placement

import (
	"slices"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Spare returns which instance of a name should move to one of the hosts of its objects, or nil if
// the host has one, or none can be spared. The first host runs the objects, so it always gets one.
func Spare(named []*pb.Instance, hosts []string, host string) *pb.Instance {
	count := map[string]int{}
	for _, i := range named {
		count[i.GetNodeId()]++
	}
	n := slices.IndexFunc(named, func(i *pb.Instance) bool {
		return count[i.GetNodeId()] > 1 || !slices.Contains(hosts, i.GetNodeId())
	})
	if count[host] > 0 || len(named) == 0 || n < 0 && host != hosts[0] {
		return nil
	}
	return named[max(n, 0)]
}
