package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// bootstrapAgain is the delay before a bootstrap continues after an error.
const bootstrapAgain = 5 * time.Second

// Bootstrap fills the cluster that a node has founded with `agent --bootstrap-from`. It is a
// restore that replaces nothing, and records its phases in the cluster.
type Bootstrap struct {
	Path   string // of the node's copy of the snapshot
	NodeID string
	Socket string // the path of the node's socket
	// Source has the contents that the copy has left out; nil without --bootstrap-from.
	Source snapshotfile.Source
	// NewIdentity is set if the cluster has another authority than the snapshot, on purpose.
	NewIdentity bool
	// Room returns an error unless the disk has room for so many more bytes.
	Room func(bytes int64) error
	// Failed is called with the error of each attempt that has failed.
	Failed func(error)
	Log    *slog.Logger
}

// Run restores the copy and deletes it, which ends the bootstrap. It retries while there is a copy,
// until ctx ends.
func (b Bootstrap) Run(ctx context.Context) {
	for b.hasCopy() {
		err := b.attempt(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		b.Failed(err)
		b.Log.WarnContext(ctx, "could not restore the snapshot; retrying, unless you delete its copy", "path", b.Path, "err", err)
		retry.Pause(ctx, bootstrapAgain)
	}
}

func (b Bootstrap) hasCopy() bool {
	_, err := os.Stat(b.Path)
	return !errors.Is(err, fs.ErrNotExist)
}

func (b Bootstrap) attempt(ctx context.Context) error {
	conn, err := rpc.Dial(rpc.SocketScheme+b.Socket, nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	c := newClient(Config{Conn: conn})
	phase, err := track(ctx, c, &pb.TrackBootstrapRequest{})
	if err == nil && phase != pb.Bootstrap_PHASE_ENDED {
		err = b.restore(ctx, c, phase)
	}
	if err != nil {
		return err
	}
	if err := os.RemoveAll(b.Path); err != nil {
		return err
	}
	return os.RemoveAll(CutOffPath(b.Path))
}

// track records a phase, and returns the one that the cluster has then.
func track(ctx context.Context, c *client, req *pb.TrackBootstrapRequest) (pb.Bootstrap_Phase, error) {
	resp, err := rpc.Ask(ctx, c.timeout(), c.Operator.TrackBootstrap, req)
	return resp.GetBootstrap().GetPhase(), err
}

func (b Bootstrap) restore(ctx context.Context, c *client, phase pb.Bootstrap_Phase) error {
	content, err := os.OpenFile(b.Path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer content.Close()
	info, err := content.Stat()
	if err != nil {
		return err
	}
	r, cut, err := openCopy(c, content)
	if err != nil {
		return err
	}
	r.file.Source = b.Source
	b.Log.InfoContext(ctx, "restoring the snapshot", "taken_at", r.TakenAt)
	req := &pb.RestoreSnapshotRequest{Bootstrap: &pb.Bootstrap{NodeId: b.NodeID, BackupId: r.file.ID}, Force: b.NewIdentity}
	if b.NewIdentity {
		// The restore may wait for new credentials, so this can't wait for its end.
		for _, advice := range dropIdentity(r.file) {
			b.Log.WarnContext(ctx, "the cluster has a new identity, and the rest is up to you", "reason", advice)
		}
	}
	if err := r.restoreMetadata(ctx, req); err != nil {
		return err
	}
	saved := datasetsOf(r.file)
	const copies = 4 // a database is loaded through two further files, and may go to the history
	if phase < pb.Bootstrap_PHASE_APPS && (cut || r.file.Shares || b.Room(copies*info.Size()) != nil) {
		if err := r.consume(ctx, content); err != nil {
			return err
		}
	}
	if err := r.compare(ctx); err != nil {
		return err
	}
	if phase < pb.Bootstrap_PHASE_APPS {
		phase, err = r.bootstrapData(ctx, saved)
	} else {
		err = r.findDamaged(ctx)
	}
	if err == nil && phase == pb.Bootstrap_PHASE_APPS {
		err = r.restoreApps(ctx)
	}
	if err != nil {
		return err
	}
	for _, note := range r.Notes {
		b.Log.WarnContext(ctx, "the restore of the snapshot needs attention", "reason", note)
	}
	for _, p := range r.Problems {
		b.Log.ErrorContext(ctx, "a part of the snapshot was not restored; take it from an earlier one", "part", p.What, "err", p.Why)
	}
	b.Log.InfoContext(ctx, "restored the snapshot", "taken_at", r.TakenAt, "failed", len(r.Problems))
	return nil
}

// bootstrapData restores the keys and databases, records that, and returns the next phase.
func (r *restoration) bootstrapData(ctx context.Context, saved map[Dataset]bool) (pb.Bootstrap_Phase, error) {
	if err := r.restoreData(ctx); err != nil {
		return 0, err
	}
	all, err := fingerprints(ctx, r.client)
	if err != nil {
		return 0, fmt.Errorf("read the restored data: %w", err)
	}
	req := &pb.TrackBootstrapRequest{Phase: pb.Bootstrap_PHASE_APPS, Incomplete: len(r.Problems) > 0}
	for fingerprint, at := range all {
		if saved[at] {
			req.Fingerprints = append(req.Fingerprints, fingerprint)
		}
	}
	return track(ctx, r.client, req)
}

// findDamaged finds out again which databases an earlier attempt could not restore.
func (r *restoration) findDamaged(ctx context.Context) error {
	for _, d := range r.file.Databases {
		if r.inUse[DatasetOfDatabase(d.Database)] {
			continue
		}
		found, err := CheckDatabase(ctx, d)
		if err != nil {
			return err
		}
		r.Problems = append(r.Problems, found...)
	}
	return nil
}

// datasetsOf returns the buckets and databases of a file.
func datasetsOf(f *snapshotfile.File) map[Dataset]bool {
	saved := map[Dataset]bool{}
	for _, b := range f.Buckets {
		saved[datasetOfBucket(b.Bucket)] = true
	}
	for _, d := range f.Databases {
		saved[DatasetOfDatabase(d.Database)] = true
	}
	for _, b := range f.Blobs {
		saved[datasetOfBlobs(b.ProviderID, b.Name)] = true
	}
	return saved
}
