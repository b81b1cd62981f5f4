package restore

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Scripts also run a restore right after `agent --bootstrap-from`, with the same file or another
// one. They expect the result of a restore in an empty cluster. So the bootstrap records a
// fingerprint of each bucket and database. For the first restore, data that still has its
// fingerprint doesn't count as in use.

// bootstrapLook is how often a restore asks whether the bootstrap has ended.
const bootstrapLook = 200 * time.Millisecond

// awaitBootstrap waits while a node restores the snapshot of --bootstrap-from, and returns the
// record of that, if there is one.
func (r *restoration) awaitBootstrap(ctx context.Context) (*pb.Bootstrap, error) {
	progress := r.client.Progress()
	defer progress.End()
	for req := (&pb.TrackBootstrapRequest{TakenAt: r.file.Snapshot.GetTakenAt()}); ; retry.Pause(ctx, bootstrapLook) {
		resp, err := rpc.Ask(ctx, r.client.timeout(), r.client.Operator.TrackBootstrap, req)
		if err != nil || resp.GetBusy() == "" {
			return resp.GetBootstrap(), err
		}
		progress.Show("waiting: %s", resp.GetBusy())
	}
}

// findUntouched moves what nobody has changed since a bootstrap from inUse to untouched.
func (r *restoration) findUntouched(ctx context.Context, b *pb.Bootstrap) error {
	if len(b.GetFingerprints()) == 0 || len(r.inUse) == 0 {
		return nil
	}
	now, err := fingerprints(ctx, r.client)
	r.repeated = b.GetBackupId() == r.file.ID
	for _, then := range b.GetFingerprints() {
		if at := now[then]; r.inUse[at] {
			r.untouched[at] = true
			delete(r.inUse, at)
		}
	}
	if len(r.untouched) > 0 && !r.repeated {
		r.note("this snapshot has replaced what --bootstrap-from had restored in %s", ListDatasets(r.untouched))
	}
	return err
}

// fingerprints returns the buckets and databases of the cluster by their fingerprints.
func fingerprints(ctx context.Context, c *client) (map[uint64]Dataset, error) {
	sums := map[Dataset]hash.Hash{}
	sumOf := func(at Dataset) io.Writer {
		if sums[at] == nil {
			sums[at] = sha256.New()
			fmt.Fprintln(sums[at], at)
		}
		return sums[at]
	}
	err := rpc.Persist(ctx, c.timeout(), func(ctx context.Context) error {
		clear(sums)
		stream, err := c.Data.ExportKeys(ctx, &pb.ExportKeysRequest{})
		for err == nil {
			var resp *pb.ExportKeysResponse
			resp, err = stream.Recv()
			for _, k := range resp.GetRange().GetKeys() {
				if sum := sumOf(datasetOfBucket(resp.GetRange().GetBucket())); k.GetExpiresAt() == nil { // expiry is no change
					fmt.Fprintf(sum, "%q %d %s", k.GetKey(), len(k.GetValue()), k.GetValue())
				}
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
	if err == nil {
		err = fingerprintBlobs(ctx, c, sumOf)
	}
	if err != nil {
		return nil, err
	}
	databases, err := c.databases(ctx)
	for _, d := range databases {
		fmt.Fprintln(sumOf(DatasetOfDatabase(d)), d.GetTransactions(), d.GetSizeBytes())
	}
	all := map[uint64]Dataset{}
	for at, sum := range sums {
		all[binary.BigEndian.Uint64(sum.Sum(nil))] = at
	}
	return all, err
}
