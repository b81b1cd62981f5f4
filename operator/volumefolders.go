package operator

import (
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// separateVolumes edits saved metadata whose volumes use the backend s3://. If it is that of
// another cluster, this one gets a folder of its own. No restore drops a folder that is in use.
func separateVolumes(now, saved *pb.Metadata, foreign bool) {
	config := volumeConfig(saved)
	next, err := capability.ReadSettings(capability.TypeBlob, config)
	if err != nil || next.Backend.S3 == nil {
		return // a provider with invalid settings doesn't start, so it deletes nothing
	}
	current, _ := capability.ReadSettings(capability.TypeBlob, volumeConfig(now)) // it was checked when it was stored
	earlier := slices.Concat(next.VolumeFolders, current.VolumeFolders)
	if len(earlier) == 0 && !foreign {
		return
	}
	folders := []string{now.GetClusterId()}
	for _, folder := range earlier {
		if !slices.Contains(folders, folder) {
			folders = append(folders, folder)
		}
	}
	config[capability.ConfigVolumeFolders] = strings.Join(folders, " ")
}

// volumeConfig returns the configuration of the provider that has the blobs of volumes.
func volumeConfig(m *pb.Metadata) map[string]string {
	for _, p := range m.GetProviders() {
		if p.GetProviderId() == capability.TypeBlob {
			return p.GetConfig()
		}
	}
	return nil
}
