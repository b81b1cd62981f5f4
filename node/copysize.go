package node

import (
	"context"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// sizeEvery is how often a node measures its copy of the data.
	sizeEvery = 5 * time.Second
	// restPerFile is the time for each file until the node lists its files again.
	restPerFile = 2 * time.Millisecond
	// fileOverhead is what a file takes beside its content.
	fileOverhead = 4 << 10
)

// measureCopy keeps the size of this node's copy in the disk's report until ctx ends.
func (n *node) measureCopy(ctx context.Context) error {
	var (
		held, free, reserve int64
		listAt              time.Time
	)
	for now := range wake.Every(ctx, sizeEvery) {
		if now.After(listAt) {
			// The files and the free space are measured together, so copying doesn't change their sum.
			var files int64
			free, reserve = n.budget.BeyondReserve()
			held, files = sizeOfFiles(ctx, n.cfg.DataDir, "keys", "databases", "blobs")
			listAt = now.Add(time.Duration(files) * restPerFile)
		}
		blobs, counted := n.blobs.Bytes() // a pass waits until the keys are current
		counting := !counted && n.replicas.Copy() != nil || n.databases.Current() == nil && n.databases.Copy() != nil
		n.copySize.Store(&pb.CopySize{
			Data: n.replicas.Bytes() + n.databases.Bytes() + blobs, Blobs: blobs, Held: held, Room: held + free, Reserve: reserve,
			KeptBecause: n.operator.KeptBecause(), Counting: counting,
		})
	}
	return nil
}

// sizeOfFiles adds up the files in some directories of a parent. They come and go meanwhile, so it
// skips those that it can't read.
func sizeOfFiles(ctx context.Context, parent string, dirs ...string) (bytes, files int64) {
	for _, dir := range dirs {
		_ = filepath.WalkDir(filepath.Join(parent, dir), func(_ string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				if info, err := e.Info(); err == nil {
					bytes, files = bytes+info.Size()+fileOverhead, files+1
				}
			}
			return ctx.Err()
		})
	}
	return bytes, files
}

// copySizeOf returns the latest report about a node's copy, or nil.
func (n *node) copySizeOf(nodeID string) *pb.CopySize {
	if nodeID == n.id {
		return n.copySize.Load()
	}
	return n.control.Vitals(nodeID).GetDisk().GetCopy()
}

// diskReport returns what this node tells the voters about its disk, or nil.
func (n *node) diskReport() *pb.DiskBudget {
	r := n.budget.Report()
	if r != nil {
		r.Copy = n.copySize.Load()
	}
	return r
}
