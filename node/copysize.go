package node

import (
	"context"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/operator/disk"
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
			free, reserve = n.budget.BeyondReserve()
			found := measureFiles(ctx, n.cfg.DataDir)
			held, listAt = found.ofCopy, now.Add(time.Duration(found.files)*restPerFile)
			n.ownBytes.Store(&found.taken)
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

// fileSizes describes the files in a data directory.
type fileSizes struct {
	files  int64
	taken  int64 // the bytes of the disk that all of them take
	ofCopy int64 // the bytes that the keys, databases and blobs would take on another disk
}

// measureFiles adds up the files in a data directory. They come and go meanwhile, so it skips those
// that it can't read.
func measureFiles(ctx context.Context, dir string) (sum fileSizes) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return ctx.Err()
		}
		if info, err := e.Info(); err == nil {
			sum.files, sum.taken = sum.files+1, sum.taken+disk.Taken(info)
			if top, _, _ := strings.Cut(path, "/"); top == "keys" || top == "databases" || top == "blobs" {
				sum.ofCopy += info.Size() + fileOverhead
			}
		}
		return ctx.Err()
	})
	return sum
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
	if r == nil {
		return nil
	}
	r.Copy = n.copySize.Load()
	if own := n.ownBytes.Load(); own != nil {
		data := max(0, *own-r.GetHistory()-r.GetModules())
		r.Other = new(max(0, r.GetData()-data))
	}
	return r
}
