package restore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Dataset is a bucket or a database.
type Dataset struct{ kind, providerID, name string }

func (p Dataset) String() string { return p.kind + " " + p.providerID + "/" + p.name }

func datasetOfBucket(b *pb.Bucket) Dataset { return Dataset{"bucket", b.GetProviderId(), b.GetName()} }

// DatasetOfDatabase names a database.
func DatasetOfDatabase(d *pb.Database) Dataset {
	return Dataset{"database", d.GetProviderId(), d.GetName()}
}

func datasetOfBlobs(providerID, name string) Dataset {
	return Dataset{"bucket of blobs", providerID, name}
}

// ModuleName names a module in a [Problem].
func ModuleName(hash string) string { return "module " + hash }

// OneMoment is what a [Problem] names if the parts of a file are from different times.
const OneMoment = "the data as of one moment"

// MostNamed is how many parts a message names.
const MostNamed = 10

// ListDatasets names the first ones of a set.
func ListDatasets(all map[Dataset]bool) string {
	var names []string
	for p := range all {
		names = append(names, p.String())
	}
	return List(names)
}

// List sorts names, and joins the first ones.
func List(names []string) string {
	slices.Sort(names)
	if len(names) > MostNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:MostNamed], ", "), len(names)-MostNamed)
	}
	return strings.Join(names, ", ")
}

// Info describes a database in a file.
type Info struct {
	ProviderID string `json:"provider_id"`
	Name       string `json:"name"`
	SizeBytes  uint64 `json:"size_bytes"`
}

// App describes an app in a file.
type App struct {
	Name     string `json:"name"`
	Release  uint32 `json:"release"` // the number of the current one; 0 if none has succeeded
	Releases int    `json:"releases"`
}

// Bucket describes a bucket of keys in a file.
type Bucket struct {
	Info

	Keys uint64 `json:"keys"`
}

// Blobs describes a bucket of blobs in a file.
type Blobs struct {
	Info

	Blobs int `json:"blobs"`
}

// DescribeApp describes a saved app.
func DescribeApp(app *pb.SavedApp) App {
	return App{app.GetName(), release.History(app.GetReleases()).Current().GetNumber(), len(app.GetReleases())}
}

// DescribeBucket describes saved keys.
func DescribeBucket(b snapshotfile.Bucket) Bucket {
	return Bucket{Info{ProviderID: b.GetProviderId(), Name: b.GetName(), SizeBytes: b.Bytes}, b.Keys}
}

// DescribeBlobs describes saved blobs.
func DescribeBlobs(b *snapshotfile.BlobBucket) Blobs {
	return Blobs{Info{ProviderID: b.ProviderID, Name: b.Name, SizeBytes: b.Bytes}, b.Len()}
}

// DescribeDatabase describes a saved database.
func DescribeDatabase(d snapshotfile.Database) Info {
	return Info{ProviderID: d.GetProviderId(), Name: d.GetName(), SizeBytes: d.GetSizeBytes()}
}
