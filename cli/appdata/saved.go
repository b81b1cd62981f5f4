package appdata

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/backup/inspect"
	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/snapshot"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// restoreSaved takes the app's data from a snapshot or a backup.
func restoreSaved(ctx context.Context, c *client.Client, req *pb.StartRestoreRequest) error {
	p, err := present(ctx, c, req.GetApp())
	if err == nil {
		err = p.addDetails(ctx)
	}
	if err == nil && c.IsSet("to") {
		_, err = p.dryRun(ctx, req)
	}
	if err != nil {
		return err
	}
	source := snapshot.SourceOf(p.c.Context, p.c.String("from"))
	source.At, source.Blobs = p.At, func(_, bucket string) bool { return fact.NamedAfter(p.App, bucket) }
	source.Incomplete = func(advice string) error { return snapshot.Accept(p.c.Context, advice+", or add --complete") }
	f, file, err := snapshot.OpenFile(ctx, source)
	if err != nil {
		return err
	}
	defer file.Close()
	stores, err := restore.StoreNames(f, p.App)
	if err := cmp.Or(err, p.narrow(f)); err != nil {
		return err
	}
	req.At = f.Snapshot.GetTakenAt()
	planned, err := p.dryRun(ctx, req)
	if err != nil {
		return err
	}
	if err := cmp.Or(p.addSaved(ctx, f), p.NeedData()); err != nil {
		return err
	}
	planned.UndoneMigrations, planned.LeftOut = p.UndoneMigrations(), p.leftOut(ctx)
	return p.restore(ctx, req, planned, func(ctx context.Context) error {
		err := p.sendSaved(ctx, f)
		if err == nil && len(stores) > 0 {
			_, err = client.Ask(ctx, p.c, p.c.Data.SetStoreNames, &pb.SetStoreNamesRequest{App: p.App, Stores: stores})
		}
		return err
	})
}

// sendSaved replaces the data of the stopped app by that of a file.
func (p *plan) sendSaved(ctx context.Context, f *snapshotfile.File) error {
	now, err := present(ctx, p.c, p.App) // the app has gone on since the first survey
	if err != nil {
		return err
	}
	saved := map[[2]string]bool{}
	for _, d := range f.Databases {
		saved[[2]string{d.GetProviderId(), d.GetName()}] = true
	}
	for _, d := range now.Databases {
		if saved[[2]string{d.GetProviderId(), d.GetName()}] {
			continue
		}
		if err := p.c.Persist(ctx, func(ctx context.Context) error { return now.ChangeDatabase(ctx, d) }); err != nil {
			return err
		}
	}
	conn, err := p.c.Conn()
	if err != nil {
		return err
	}
	cfg := restore.Config{Conn: conn, Timeout: p.c.Timeout, Progress: func() restore.Progress { return p.c.IO.Progress() }}
	notes, err := restore.Replace(ctx, cfg, f, now.Buckets.GetBuckets())
	for _, note := range notes {
		p.c.IO.Note("%s", note)
	}
	return err
}

// narrow removes from a file what isn't the app's.
func (p *plan) narrow(f *snapshotfile.File) error {
	f.Buckets = slices.DeleteFunc(f.Buckets, func(b snapshotfile.Bucket) bool {
		return !fact.NamedAfter(p.App, b.GetName()) || !fact.ValidName(b.GetProviderId())
	})
	f.Blobs = slices.DeleteFunc(f.Blobs, func(b *snapshotfile.BlobBucket) bool { return !fact.NamedAfter(p.App, b.Name) })
	f.Databases = slices.DeleteFunc(f.Databases, func(d snapshotfile.Database) bool {
		return !fact.NamedAfter(p.App, d.GetName()) && (d.GetOwner() != p.App || p.Shared(d.GetName()))
	})
	var lacking []string
	for _, o := range f.Omissions {
		parts := strings.Split(o.GetWhat()+"/", "/")
		own := slices.ContainsFunc(p.Databases, func(d *pb.DatabaseComparison) bool { return d.GetName() == parts[1] })
		switch {
		case !own && !fact.NamedAfter(p.App, parts[1]) && o.GetWhat() != restore.OneMoment:
		case strings.HasPrefix(parts[0], "database "): // the present one would be deleted
			return rpc.Errorf(rpc.InvalidRequest, "%s can't be restored: %s; choose another time", o.GetWhat(), o.GetWhy())
		default:
			lacking = append(lacking, output.Clean(o.GetWhat()))
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	return snapshot.Accept(p.c.Context, "these are missing or damaged: "+restore.List(lacking))
}

// addSaved adds the data of a file to a plan that deletes the present data.
func (p *plan) addSaved(ctx context.Context, f *snapshotfile.File) error {
	byName, inspector := map[restore.Dataset]*pb.DatabaseComparison{}, inspect.New(os.TempDir())
	for _, d := range p.Databases {
		byName[restore.DatasetOfDatabase(&pb.Database{ProviderId: d.GetProviderId(), Name: d.GetName()})] = d
	}
	for _, saved := range f.Databases {
		d := byName[restore.DatasetOfDatabase(saved.Database)]
		if d == nil {
			d = &pb.DatabaseComparison{ProviderId: saved.GetProviderId(), Name: saved.GetName(), Changed: true}
			p.Databases = append(p.Databases, d)
		}
		if err := restore.CompareSaved(ctx, d, saved, p.App, inspector); err != nil {
			return rpc.Errorf(rpc.InvalidRequest, "read the saved database %s: %w", d.GetName(), err)
		}
		d.ChangedBytes = max(d.GetNow().GetSizeBytes(), saved.GetSizeBytes()) // the whole file is loaded
	}
	slices.SortFunc(p.Databases, func(a, b *pb.DatabaseComparison) int {
		return cmp.Or(cmp.Compare(a.GetProviderId(), b.GetProviderId()), cmp.Compare(a.GetName(), b.GetName()))
	})
	for _, b := range f.Buckets {
		p.addBucket(&pb.BucketChange{ProviderId: b.GetProviderId(), Name: b.GetName(), Count: b.Keys})
	}
	for _, b := range f.Blobs {
		p.addBucket(&pb.BucketChange{ProviderId: b.ProviderID, Name: b.Name, Blobs: true, Count: uint64(b.Len())})
	}
	return nil
}

func (p *plan) addBucket(saved *pb.BucketChange) {
	saved.Written = saved.GetCount()
	for _, b := range p.Buckets.GetBuckets() {
		if b.GetProviderId() == saved.GetProviderId() && b.GetName() == saved.GetName() {
			b.Count, b.Written, b.Names = saved.GetCount(), saved.GetCount(), nil // the file may have the same names
			return
		}
	}
	p.Buckets.Buckets = append(p.Buckets.Buckets, saved)
}
