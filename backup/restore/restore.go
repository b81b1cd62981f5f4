package restore

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Result says what a restore has done. It is the JSON output of operator snapshot restore.
type Result struct {
	Added     []string  `json:"added"`
	Raised    []string  `json:"raised"`
	Providers uint32    `json:"providers"`
	Settings  uint32    `json:"settings"`
	TakenAt   time.Time `json:"taken_at"`
	Buckets   []Bucket  `json:"buckets"`
	Databases []Info    `json:"databases"`
	Blobs     []Blobs   `json:"blobs"`
	// What was not restored, because the cluster has data there.
	KeptBuckets   []Bucket `json:"kept_buckets"`
	KeptDatabases []Info   `json:"kept_databases"`
	KeptBlobs     []Blobs  `json:"kept_blobs"`
	// The apps that are starting, and those that the cluster had already.
	Apps     []App `json:"apps"`
	KeptApps []App `json:"kept_apps"`
	// What could not be restored.
	Problems []Problem `json:"problems"`
	Notes    []string  `json:"-"`
}

// KeptData names the data that was not restored because the cluster has some, or returns "".
func (r *Result) KeptData() string {
	kept := map[Dataset]bool{}
	for _, b := range r.KeptBuckets {
		kept[Dataset{"bucket", b.ProviderID, b.Name}] = true
	}
	for _, d := range r.KeptDatabases {
		kept[Dataset{"database", d.ProviderID, d.Name}] = true
	}
	for _, b := range r.KeptBlobs {
		kept[datasetOfBlobs(b.ProviderID, b.Name)] = true
	}
	return ListDatasets(kept)
}

// restoration is a restore in progress.
type restoration struct {
	Result

	client    *client
	file      *snapshotfile.File
	inUse     map[Dataset]bool // what the file and the cluster both have
	untouched map[Dataset]bool // the same, but from a bootstrap, and unchanged since
	repeated  bool             // that bootstrap had this file
	overwrite bool             // replace what is in use
	losing    sync.Mutex       // guards Problems while blobs are restored
	sending   *semaphore.Weighted
}

func newRestoration(c *client, f *snapshotfile.File) *restoration {
	return &restoration{client: c, file: f, inUse: map[Dataset]bool{}, untouched: map[Dataset]bool{}, Result: Result{
		TakenAt: f.Snapshot.GetTakenAt().AsTime(), Buckets: []Bucket{}, Databases: []Info{}, Apps: []App{},
		KeptBuckets: []Bucket{}, KeptDatabases: []Info{}, KeptApps: []App{}, Problems: Omissions(f),
		Blobs: []Blobs{}, KeptBlobs: []Blobs{},
	}, sending: semaphore.NewWeighted(blobBytesAtOnce)}
}

func (r *restoration) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// Run restores a file in a cluster.
func Run(ctx context.Context, cfg Config, f *snapshotfile.File) (*Result, error) {
	if f.Shares || f.LeftBytes > 0 && f.Source == nil {
		return &Result{}, rpc.Errorf(rpc.InvalidRequest, "this is a node's own copy of a backup; restore the backup itself")
	}
	r := newRestoration(newClient(cfg), f)
	r.overwrite = cfg.Overwrite
	return &r.Result, r.run(ctx)
}

func (r *restoration) run(ctx context.Context) error {
	bootstrap, err := r.awaitBootstrap(ctx)
	if err != nil {
		return err
	}
	if err := r.compare(ctx); err != nil {
		return err
	}
	if !r.overwrite {
		if err := r.findUntouched(ctx, bootstrap); err != nil {
			return err
		}
	}
	if len(r.inUse) > 0 && !r.overwrite && r.client.MayReplace != nil {
		r.overwrite = r.client.MayReplace(ListDatasets(r.inUse), r.TakenAt)
	}
	if err := r.restoreMetadata(ctx, &pb.RestoreSnapshotRequest{Force: r.client.Force}); err != nil {
		return err
	}
	if err = r.restoreData(ctx); err == nil {
		err = r.repairBlobs(ctx)
	}
	if err == nil {
		err = r.restoreApps(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w; the restore is incomplete, so run the same command again", err)
	}
	return nil
}

// restoreMetadata adds the file's metadata to a request, and sends it.
func (r *restoration) restoreMetadata(ctx context.Context, req *pb.RestoreSnapshotRequest) error {
	req.Snapshot = snapshotfile.WithoutApps(r.file.Snapshot)
	var (
		resp *pb.RestoreSnapshotResponse
		err  error
	)
	if r.client.Timeout > 0 {
		resp, err = rpc.Ask(ctx, r.client.Timeout, r.client.Operator.RestoreSnapshot, req)
	} else {
		err = rpc.Transfer(ctx, r.client.timeout(), r.client.timeout(), func(ctx context.Context) (err error) {
			resp, err = r.client.Operator.RestoreSnapshot(ctx, req)
			return err
		})
	}
	r.Added, r.Raised = append([]string{}, resp.GetAdded()...), append([]string{}, resp.GetRaised()...)
	r.Providers, r.Settings, r.Notes = resp.GetProviders(), resp.GetSettings(), append(r.Notes, resp.GetNotes()...)
	return err
}

// bucketsAtOnce is how many buckets one request asks about.
const bucketsAtOnce = 500

// compare finds the buckets and databases of the file in which the cluster has data.
func (r *restoration) compare(ctx context.Context) error {
	for some := range slices.Chunk(r.file.Buckets, bucketsAtOnce) {
		req := &pb.CheckBucketsRequest{BackupId: r.file.ID}
		for _, b := range some {
			req.Buckets = append(req.Buckets, b.Bucket)
		}
		resp, err := rpc.Ask(ctx, r.client.timeout(), r.client.Data.CheckBuckets, req)
		if err != nil {
			return err
		}
		for _, b := range resp.GetInUse() {
			r.inUse[datasetOfBucket(b)] = true
		}
	}
	if err := r.compareBlobs(ctx); err != nil {
		return err
	}
	if len(r.file.Databases)+len(r.file.Omissions) == 0 {
		return nil
	}
	now, err := r.client.databases(ctx)
	exists := map[string]bool{}
	for _, d := range now {
		exists[DatasetOfDatabase(d).String()] = true
	}
	for _, d := range r.file.Databases {
		if at := DatasetOfDatabase(d.Database); exists[at.String()] {
			r.inUse[at] = true
		}
	}
	r.Problems = slices.DeleteFunc(r.Problems, func(p Problem) bool { return exists[p.What] && !r.overwrite })
	return err
}

// restoreData restores the keys, databases and blobs. It goes on if the cluster rejects a database.
func (r *restoration) restoreData(ctx context.Context) error {
	for _, b := range r.file.Buckets {
		switch at := datasetOfBucket(b.Bucket); {
		case r.inUse[at] && !r.overwrite:
			r.KeptBuckets = append(r.KeptBuckets, DescribeBucket(b))
		case r.untouched[at] && r.repeated:
			r.Buckets = append(r.Buckets, DescribeBucket(b))
		default:
			if err := r.restoreBucket(ctx, b, r.inUse[at] || r.untouched[at]); err != nil {
				return fmt.Errorf("restore %s: %w", at, err)
			}
		}
	}
	for _, d := range r.file.Databases {
		if err := r.excuse(DatasetOfDatabase(d.Database).String(), r.restoreDatabase(ctx, d)); err != nil {
			return err
		}
	}
	return r.restoreBlobs(ctx)
}

func (r *restoration) restoreBucket(ctx context.Context, b snapshotfile.Bucket, overwrite bool) error {
	progress := r.client.Progress()
	defer progress.End()
	done, sent := DescribeBucket(b), 0
	for keys, err := range b.Ranges() {
		if err != nil {
			return rpc.Errorf(rpc.InvalidRequest, "read the file: %w", err)
		}
		req := &pb.RestoreKeysRequest{Range: keys, BackupId: r.file.ID, Overwrite: overwrite}
		err = rpc.Persist(ctx, r.client.timeout(), func(ctx context.Context) error {
			resp, err := r.client.Data.RestoreKeys(ctx, req)
			done.Keys -= uint64(resp.GetExpired())
			return err
		})
		if err != nil {
			return err
		}
		sent += len(keys.GetKeys())
		progress.Show("restoring bucket %s: %d of %d keys", b.GetName(), sent, b.Keys)
	}
	r.Buckets = append(r.Buckets, done)
	return nil
}

func (r *restoration) restoreDatabase(ctx context.Context, d snapshotfile.Database) (err error) {
	at := DatasetOfDatabase(d.Database)
	kept := r.inUse[at] && !r.overwrite
	if !kept && (!r.untouched[at] || !r.repeated) {
		var resp *pb.LoadDatabaseResponse
		resp, err = LoadDatabase(ctx, r.client.Config, &pb.LoadDatabaseRequest{
			ProviderId: d.GetProviderId(), Database: d.GetName(), Owner: d.GetOwner(), SizeBytes: d.GetSizeBytes(), Restore: true,
			Replace: r.inUse[at] || r.untouched[at] || r.client.Overwrite,
		}, d.Content)
		kept = resp.GetKept()
	}
	switch {
	case err != nil:
	case kept:
		r.inUse[at], r.KeptDatabases = true, append(r.KeptDatabases, DescribeDatabase(d))
	default:
		r.Databases = append(r.Databases, DescribeDatabase(d))
	}
	return err
}
