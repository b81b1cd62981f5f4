package snapshot

import (
	"time"

	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/operator/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// snapshotInfo is the JSON output of operator snapshot save and inspect.
type snapshotInfo struct {
	File         string          `json:"file"`
	SizeBytes    uint64          `json:"size_bytes"`
	ClusterID    string          `json:"cluster_id"`
	Index        uint64          `json:"index"`
	Term         uint64          `json:"term"`
	TakenAt      time.Time       `json:"taken_at"`
	TakenBy      string          `json:"taken_by"`
	Version      string          `json:"version"`
	Nodes        int             `json:"nodes"`
	Providers    int             `json:"providers"`
	Tokens       int             `json:"tokens"`
	MetadataOnly bool            `json:"metadata_only"`
	Buckets      []savedBucket   `json:"buckets"`
	Databases    []database.Info `json:"databases"`
	Blobs        []savedBlobs    `json:"blobs"`
	Apps         []savedApp      `json:"apps"`
	// What is damaged in the file, or could not be saved.
	Problems []problem `json:"problems"`
	// The secret key, if save has generated one.
	Key string `json:"key,omitempty"`
}

// savedApp describes an app in a file.
type savedApp struct {
	Name     string `json:"name"`
	Release  uint32 `json:"release"` // the number of the current one; 0 if none has succeeded
	Releases int    `json:"releases"`
}

// savedBucket describes a bucket of keys in a file.
type savedBucket struct {
	database.Info

	Keys uint64 `json:"keys"`
}

// savedBlobs describes a bucket of blobs in a file.
type savedBlobs struct {
	database.Info

	Blobs int `json:"blobs"`
}

func describeSnapshot(file string, s *pb.Snapshot) snapshotInfo {
	m := s.GetMetadata()
	return snapshotInfo{
		File: file, ClusterID: s.GetClusterId(), Index: s.GetIndex(), Term: s.GetTerm(), TakenAt: s.GetTakenAt().AsTime(),
		TakenBy: s.GetTakenBy(), Version: s.GetBinaryVersion(), Nodes: len(m.GetNodes()), Providers: len(m.GetProviders()),
		Tokens: len(m.GetSecurity().GetUsers()), Buckets: []savedBucket{}, Databases: []database.Info{},
		Apps: describeApps(s.GetApps()), Blobs: []savedBlobs{}, Problems: []problem{},
	}
}

func describeApps(apps []*pb.SavedApp) []savedApp {
	all := []savedApp{}
	for _, app := range apps {
		all = append(all, describeApp(app))
	}
	return all
}

func describeApp(app *pb.SavedApp) savedApp {
	return savedApp{app.GetName(), release.History(app.GetReleases()).Current().GetNumber(), len(app.GetReleases())}
}

func describeBucket(b snapshotfile.Bucket) savedBucket {
	return savedBucket{database.Info{ProviderID: b.GetProviderId(), Name: b.GetName(), SizeBytes: b.Bytes}, b.Keys}
}

func describeBlobs(b *snapshotfile.BlobBucket) savedBlobs {
	return savedBlobs{database.Info{ProviderID: b.ProviderID, Name: b.Name, SizeBytes: b.Bytes}, b.Len()}
}

func describeAllBlobs(f *snapshotfile.File) []savedBlobs {
	all := []savedBlobs{}
	for _, b := range f.Blobs {
		all = append(all, describeBlobs(b))
	}
	return all
}

func describeDatabase(d snapshotfile.Database) database.Info {
	return database.Info{ProviderID: d.GetProviderId(), Name: d.GetName(), SizeBytes: d.GetSizeBytes()}
}

// dataWords counts apps, blobs, keys and databases.
func dataWords(apps int, buckets []savedBucket, databases []database.Info, blobBuckets []savedBlobs) string {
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
