package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/database"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	"github.com/wasmatrix/wasmatrix/operator/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// restored is the JSON output of operator snapshot restore.
type restored struct {
	Added     []string        `json:"added"`
	Raised    []string        `json:"raised"`
	Providers uint32          `json:"providers"`
	Settings  uint32          `json:"settings"`
	TakenAt   time.Time       `json:"taken_at"`
	Buckets   []savedBucket   `json:"buckets"`
	Databases []database.Info `json:"databases"`
	Blobs     []savedBlobs    `json:"blobs"`
	// What was not restored, because the cluster has data there.
	KeptBuckets   []savedBucket   `json:"kept_buckets"`
	KeptDatabases []database.Info `json:"kept_databases"`
	KeptBlobs     []savedBlobs    `json:"kept_blobs"`
	// The apps that are starting, and those that the cluster had already.
	Apps     []savedApp `json:"apps"`
	KeptApps []savedApp `json:"kept_apps"`
	// What could not be restored.
	Problems []problem `json:"problems"`
}

// restoration is a restore in progress.
type restoration struct {
	client *client.Client
	restored

	file      *snapshotfile.File
	inUse     map[dataset]bool // what the file and the cluster both have
	untouched map[dataset]bool // the same, but from a bootstrap, and unchanged since
	repeated  bool             // that bootstrap had this file
	overwrite bool             // replace what is in use
	notes     []string
}

func newRestoration(c *client.Client, f *snapshotfile.File) *restoration {
	return &restoration{client: c, file: f, inUse: map[dataset]bool{}, untouched: map[dataset]bool{}, restored: restored{
		TakenAt: f.Snapshot.GetTakenAt().AsTime(), Buckets: []savedBucket{}, Databases: []database.Info{}, Apps: []savedApp{},
		KeptBuckets: []savedBucket{}, KeptDatabases: []database.Info{}, KeptApps: []savedApp{}, Problems: omissions(f),
		Blobs: []savedBlobs{}, KeptBlobs: []savedBlobs{},
	}}
}

func (r *restoration) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// dataset is a bucket or a database.
type dataset struct{ kind, providerID, name string }

func (p dataset) String() string { return p.kind + " " + p.providerID + "/" + p.name }

func datasetOfBucket(b *pb.Bucket) dataset { return dataset{"bucket", b.GetProviderId(), b.GetName()} }

func datasetOfDatabase(d *pb.Database) dataset {
	return dataset{"database", d.GetProviderId(), d.GetName()}
}

// Restore restores the FILE of the command line in the cluster.
func Restore(ctx context.Context, c *client.Client) error {
	args, err := usage.Exactly(c.Context, "FILE")
	if err != nil {
		return err
	}
	if c.Bool("overwrite") && c.Bool("metadata-only") {
		return usage.Errorf(c.Context, "--overwrite replaces keys and databases, so it can't be combined with --metadata-only")
	}
	f, content, err := openFile(ctx, SourceOf(c.Context, args[0]))
	if err != nil {
		return err
	}
	defer content.Close()
	if c.Bool("metadata-only") {
		f = &snapshotfile.File{Snapshot: snapshotfile.WithoutApps(f.Snapshot), MetadataOnly: true}
	} else if f.MetadataOnly && c.Bool("overwrite") {
		return rpc.Errorf(rpc.InvalidRequest, "%s has only metadata, so it has no data for --overwrite", args[0])
	}
	r := newRestoration(c, f)
	r.overwrite = c.Bool("overwrite")
	return r.run(ctx)
}

func (r *restoration) run(ctx context.Context) error {
	bootstrap, err := r.awaitBootstrap(ctx)
	if err != nil && !rpc.UnknownMethod(err) {
		return err
	}
	if err := r.compare(ctx); rpc.UnknownMethod(err) {
		return rpc.Errorf(rpc.InvalidRequest, "keys and databases can't be restored while nodes run an earlier version; "+
			"upgrade all nodes first, or add --metadata-only")
	} else if err != nil {
		return err
	}
	if !r.overwrite {
		if err := r.findUntouched(ctx, bootstrap); err != nil {
			return err
		}
	}
	if len(r.inUse) > 0 && !r.overwrite && r.client.IO.Interactive() {
		r.client.IO.Note("the cluster has data in %s", listDatasets(r.inUse))
		question := fmt.Sprintf("Replace it by that of %s, and lose all later changes?", r.TakenAt.Format(time.RFC3339))
		r.overwrite = r.client.IO.Agrees(question)
	}
	if err := r.restoreMetadata(ctx, &pb.RestoreSnapshotRequest{Force: r.client.Bool("force")}); err != nil {
		return err
	}
	if err = r.restoreData(ctx); err == nil {
		err = r.restoreApps(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w; the restore is incomplete, so run the same command again", err)
	}
	return cmp.Or(r.report(), failure("everything else was restored, but not", r.Problems, "take that from an earlier snapshot"))
}

// restoreMetadata adds the file's metadata to a request, and sends it.
func (r *restoration) restoreMetadata(ctx context.Context, req *pb.RestoreSnapshotRequest) error {
	req.Snapshot = snapshotfile.WithoutApps(r.file.Snapshot)
	resp, err := client.Ask(ctx, r.client, r.client.Operator.RestoreSnapshot, req)
	r.Added, r.Raised = append([]string{}, resp.GetAdded()...), append([]string{}, resp.GetRaised()...)
	r.Providers, r.Settings, r.notes = resp.GetProviders(), resp.GetSettings(), append(r.notes, resp.GetNotes()...)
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
		resp, err := client.Ask(ctx, r.client, r.client.Data.CheckBuckets, req)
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
	now, err := database.List(ctx, r.client)
	exists := map[string]bool{}
	for _, d := range now {
		exists[datasetOfDatabase(d).String()] = true
	}
	for _, d := range r.file.Databases {
		if at := datasetOfDatabase(d.Database); exists[at.String()] {
			r.inUse[at] = true
		}
	}
	r.Problems = slices.DeleteFunc(r.Problems, func(p problem) bool { return exists[p.What] && !r.overwrite })
	return err
}

// restoreData restores the keys, databases and blobs. It goes on if the cluster rejects a database.
func (r *restoration) restoreData(ctx context.Context) error {
	for _, b := range r.file.Buckets {
		switch at := datasetOfBucket(b.Bucket); {
		case r.inUse[at] && !r.overwrite:
			r.KeptBuckets = append(r.KeptBuckets, describeBucket(b))
		case r.untouched[at] && r.repeated:
			r.Buckets = append(r.Buckets, describeBucket(b))
		default:
			if err := r.restoreBucket(ctx, b, r.inUse[at] || r.untouched[at]); err != nil {
				return fmt.Errorf("restore %s: %w", at, err)
			}
		}
	}
	for _, d := range r.file.Databases {
		if err := r.excuse(datasetOfDatabase(d.Database).String(), r.restoreDatabase(ctx, d)); err != nil {
			return err
		}
	}
	return r.restoreBlobs(ctx)
}

func (r *restoration) restoreBucket(ctx context.Context, b snapshotfile.Bucket, overwrite bool) error {
	progress := r.client.IO.Progress()
	defer progress.End()
	done, sent := describeBucket(b), 0
	for keys, err := range b.Ranges() {
		if err != nil {
			return rpc.Errorf(rpc.InvalidRequest, "read the file: %w", err)
		}
		req := &pb.RestoreKeysRequest{Range: keys, BackupId: r.file.ID, Overwrite: overwrite}
		err = r.client.Persist(ctx, func(ctx context.Context) error {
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
	at := datasetOfDatabase(d.Database)
	kept := r.inUse[at] && !r.overwrite
	if !kept && (!r.untouched[at] || !r.repeated) {
		var resp *pb.LoadDatabaseResponse
		resp, err = database.Upload(ctx, r.client, &pb.LoadDatabaseRequest{
			ProviderId: d.GetProviderId(), Database: d.GetName(), Owner: d.GetOwner(), SizeBytes: d.GetSizeBytes(), Restore: true,
			Replace: r.inUse[at] || r.untouched[at] || r.client.Bool("overwrite"),
		}, d.Content)
		kept = resp.GetKept()
	}
	switch {
	case err != nil:
	case kept:
		r.inUse[at], r.KeptDatabases = true, append(r.KeptDatabases, describeDatabase(d))
	default:
		r.Databases = append(r.Databases, describeDatabase(d))
	}
	return err
}

func (r *restoration) report() error {
	for _, note := range r.notes {
		r.client.IO.Note("%s", note)
	}
	kept := map[dataset]bool{}
	for _, b := range r.KeptBuckets {
		kept[dataset{"bucket", b.ProviderID, b.Name}] = true
	}
	for _, d := range r.KeptDatabases {
		kept[dataset{"database", d.ProviderID, d.Name}] = true
	}
	for _, b := range r.KeptBlobs {
		kept[datasetOfBlobs(b.ProviderID, b.Name)] = true
	}
	if len(kept) > 0 {
		r.client.IO.Note("not restored, because the cluster has data there: %s; --overwrite replaces it", listDatasets(kept))
	}
	if len(r.KeptApps) > 0 {
		r.client.IO.Note("not restored, because the cluster has an app with that name: %s", listApps(r.KeptApps))
	}
	if r.client.IO.JSON {
		return output.JSON(r.client.IO.Out, r.restored)
	}
	data := ""
	if !r.file.MetadataOnly {
		data = ", " + dataWords(len(r.Apps), r.Buckets, r.Databases, r.Blobs)
	}
	_, err := fmt.Fprintf(r.client.IO.Out,
		"restored the snapshot of node %s from %s: %d nodes added, %d epochs raised, %d providers, %d settings%s\n",
		output.Clean(r.file.Snapshot.GetTakenBy()), r.TakenAt.Format(time.RFC3339), len(r.Added), len(r.Raised), r.Providers,
		r.Settings, data)
	if err == nil && len(r.Apps) > 0 {
		_, err = fmt.Fprintf(r.client.IO.Out, "starting %s; see `wasmatrix app ls`\n", listApps(r.Apps))
	}
	return err
}

// mostNamed is how many parts a message names.
const mostNamed = 10

func listDatasets(all map[dataset]bool) string {
	var names []string
	for p := range all {
		names = append(names, p.String())
	}
	return list(names)
}

func listApps(all []savedApp) string {
	var names []string
	for _, app := range all {
		names = append(names, output.Clean(app.Name))
	}
	return list(names)
}

// list sorts names, and joins the first ones.
func list(names []string) string {
	slices.Sort(names)
	if len(names) > mostNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:mostNamed], ", "), len(names)-mostNamed)
	}
	return strings.Join(names, ", ")
}
