package restore

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/backup/inspect"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/controlplane/storenames"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// CompareSaved adds a saved database of an app to the description of the present one.
func CompareSaved(
	ctx context.Context, d *pb.DatabaseComparison, saved snapshotfile.Database, app string, inspector *inspect.Inspector,
) error {
	d.Then = &pb.DatabaseSummary{SizeBytes: saved.GetSizeBytes()}
	summarize, describe := d.GetName() == app || len(d.GetNow().GetMigrations()) > 0, inspector.Takes(d)
	if !describe {
		if d.Tables, d.MoreTables, d.Files = nil, 0, nil; !summarize {
			return nil
		}
	}
	content, err := saved.Reader()
	if err == nil && summarize {
		d.Then, err = Summarize(ctx, content)
		inspect.FindUndoneMigrations(d)
	}
	if err != nil || !describe {
		return err
	}
	file := &blocks{SectionReader: content}
	_ = inspector.DescribeSaved(ctx, d, file) // it only lacks its details; the cluster checks it when it is loaded
	return cmp.Or(file.err, ctx.Err())
}

// StoreNames returns what a file has about the project of an app, and a Worker's stores.
func StoreNames(f *snapshotfile.File, app string) (map[string]string, error) {
	for _, saved := range f.Snapshot.GetApps() {
		if saved.GetName() == app {
			return storenames.WithProject(storenames.Of(saved.GetReleases()), saved.GetReleases()), nil
		}
	}
	kept := &pb.GetStoreNamesResponse{}
	for _, b := range f.Buckets {
		if b.GetProviderId() != storenames.Provider || b.GetName() != storenames.Bucket {
			continue
		}
		for r, err := range b.Ranges() {
			for _, k := range r.GetKeys() {
				if err == nil && k.GetKey() == app {
					err = proto.Unmarshal(k.GetValue(), kept)
				}
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return kept.GetStores(), nil
}
