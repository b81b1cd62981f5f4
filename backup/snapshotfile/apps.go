package snapshotfile

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Modules returns the sorted hashes of the modules and packed directories that the apps of a
// snapshot need, also for rollbacks.
func Modules(s *pb.Snapshot) []string {
	all := map[string]uint32{}
	for _, app := range s.GetApps() {
		maps.Copy(all, release.History(app.GetReleases()).Stored())
	}
	return slices.Sorted(maps.Keys(all))
}

// WithoutApps returns a copy of a snapshot that fits in one message.
func WithoutApps(s *pb.Snapshot) *pb.Snapshot {
	s = proto.CloneOf(s)
	s.Apps = nil
	return s
}
