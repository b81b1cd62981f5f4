package snapshot

import (
	"time"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// snapshotInfo is the JSON output of operator snapshot save and inspect.
type snapshotInfo struct {
	File         string           `json:"file"`
	SizeBytes    uint64           `json:"size_bytes"`
	ClusterID    string           `json:"cluster_id"`
	Index        uint64           `json:"index"`
	Term         uint64           `json:"term"`
	TakenAt      time.Time        `json:"taken_at"`
	TakenBy      string           `json:"taken_by"`
	Version      string           `json:"version"`
	Nodes        int              `json:"nodes"`
	Providers    int              `json:"providers"`
	Tokens       int              `json:"tokens"`
	MetadataOnly bool             `json:"metadata_only"`
	Buckets      []restore.Bucket `json:"buckets"`
	Databases    []restore.Info   `json:"databases"`
	Blobs        []restore.Blobs  `json:"blobs"`
	Apps         []restore.App    `json:"apps"`
	// What is damaged in the file, or could not be saved.
	Problems []restore.Problem `json:"problems"`
	// The secret key, if save has generated one.
	Key string `json:"key,omitempty"`
}

func describeSnapshot(file string, s *pb.Snapshot) snapshotInfo {
	m := s.GetMetadata()
	return snapshotInfo{
		File: file, ClusterID: s.GetClusterId(), Index: s.GetIndex(), Term: s.GetTerm(), TakenAt: s.GetTakenAt().AsTime(),
		TakenBy: s.GetTakenBy(), Version: s.GetBinaryVersion(), Nodes: len(m.GetNodes()), Providers: len(m.GetProviders()),
		Tokens: len(m.GetSecurity().GetUsers()), Buckets: []restore.Bucket{}, Databases: []restore.Info{},
		Apps: describeApps(s.GetApps()), Blobs: []restore.Blobs{}, Problems: []restore.Problem{},
	}
}

func describeApps(apps []*pb.SavedApp) []restore.App {
	all := []restore.App{}
	for _, app := range apps {
		all = append(all, restore.DescribeApp(app))
	}
	return all
}

func describeAllBlobs(f *snapshotfile.File) []restore.Blobs {
	all := []restore.Blobs{}
	for _, b := range f.Blobs {
		all = append(all, restore.DescribeBlobs(b))
	}
	return all
}

// dataWords counts apps, blobs, keys and databases.
func dataWords(apps int, buckets []restore.Bucket, databases []restore.Info, blobBuckets []restore.Blobs) string {
	keys, blobs := 0, 0
	for _, b := range blobBuckets {
		blobs += b.Blobs
	}
	for _, b := range buckets {
		keys += int(b.Keys)
	}
	words := output.Count(keys, "key") + " and " + output.Count(len(databases), "database")
	if blobs > 0 {
		words = output.Count(blobs, "blob") + ", " + words
	}
	if apps > 0 {
		return output.Count(apps, "app") + ", " + words
	}
	return words
}
