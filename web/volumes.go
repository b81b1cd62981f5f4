package web

import (
	"slices"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// volume is the volume of a process, with the size of its database and its bucket.
type volume struct {
	Name, Path    string
	Stored, Quota uint64 // bytes
}

func loadVolumes(m *moment, q question) (all []volume, _ error) {
	live, err := loadAppInstances(m, q)
	for _, i := range live.Instances {
		if i.Volume == "" || slices.ContainsFunc(all, func(v volume) bool { return v.Name == i.Name }) {
			continue
		}
		stored, err := storedBytes(m, capability.VolumeOf(i.Name))
		if err != nil {
			return nil, err
		}
		all = append(all, volume{i.Name, i.Volume, stored, i.VolumeBytes})
	}
	return all, err
}

// storedBytes returns the size of the database and the bucket with a name.
func storedBytes(m *moment, name string) (sum uint64, _ error) {
	databases, err := m.Databases(&pb.ListDatabasesRequest{Name: name})
	if err != nil {
		return 0, err
	}
	for _, d := range databases.some {
		sum += d.SizeBytes
	}
	buckets, err := m.BlobBuckets()
	if n := slices.IndexFunc(buckets, func(b api.BlobBucket) bool { return b.Name == name }); n >= 0 {
		sum += buckets[n].SizeBytes
	}
	return sum, err
}

func showVolumes(all []volume) g.Node {
	row := func(v volume) g.Node {
		return h.Tr(key(v.Name),
			cell("name", foreign(v.Name)),
			cell("path", foreignCode(v.Path)),
			cell("stored", either(shareOf(v.Stored, v.Quota).of >= problem.NearlyFull, alarming(size(v.Stored)), mix(size(v.Stored)))),
			cell("quota", size(v.Quota)))
	}
	return g.If(len(all) > 0, folding("volumes", "Volumes", h.Table(rows(all, row, "name", "path", "stored", "quota"))))
}
