package operator

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestRestoredClusterGetsItsOwnFolderForVolumes(t *testing.T) {
	with := func(folders string) *pb.Metadata {
		config := map[string]string{capability.ConfigBackend: "s3://key:secret@bucket", capability.ConfigVolumeFolders: folders}
		return &pb.Metadata{ClusterId: "own", Providers: []*pb.Provider{{ProviderId: capability.TypeBlob, Config: config}}}
	}
	for _, c := range []struct {
		now, saved string
		foreign    bool
		want       string
	}{{"", "", false, ""}, {"", "", true, "own"}, {"own a", "b a", true, "own b a"}, {"own", "", false, "own"}} {
		saved := with(c.saved)
		separateVolumes(with(c.now), saved, c.foreign)
		if volumeConfig(saved)[capability.ConfigVolumeFolders] != c.want {
			t.Errorf("%+v: got %v", c, saved)
		}
	}
}
