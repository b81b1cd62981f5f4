package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

// mostFormer is how many nodes besides the holders are asked for a content.
const mostFormer = 16

// errNoCopy is wrapped by the error for a content of which all holders say that they have no good
// copy.
var errNoCopy = errors.New("no node has a good copy of the content")

// download reads a content from any node that has it, or from S3.
type download struct {
	ctx     context.Context
	engine  *Engine
	hash    content.Hash
	size    int64
	timeout time.Duration
	caches  bool // what it reads from S3
	once    bool // it asks only the live nodes, and each only once
	// formerIDs are former holders whose answers count like those of the holders.
	formerIDs []string

	from blob.Source // nil after an error
	node string      // the id of the node that it is on, or was on last
}

// open returns a reader that holds a copy of a content open.
func (e *Engine) open(
	ctx context.Context, hash content.Hash, size int64, timeout time.Duration, caches bool,
) (*blob.Reader, error) {
	d := &download{ctx: ctx, engine: e, hash: hash, size: size, timeout: timeout, caches: caches}
	if err := d.find(func() error { return nil }); err != nil {
		return nil, err
	}
	return blob.NewReader(d, size), nil
}

// Piece implements [blob.Source].
func (d *download) Piece(n int64) (data []byte, err error) {
	err = d.read(func() (err error) { data, err = d.from.Piece(n); return err })
	d.engine.metrics.read.Add(float64(len(data)))
	return data, err
}

// FillPiece implements [blob.Filler].
func (d *download) FillPiece(n int64, into *blob.Buffer) (length int, err error) {
	err = d.read(func() (err error) { length, err = blob.FillPiece(d.from, n, into); return err })
	d.engine.metrics.read.Add(float64(length))
	return length, err
}

// read uses the open copy, and the others if that fails.
func (d *download) read(use func() error) error {
	if err := d.ctx.Err(); err != nil {
		return capability.FromError(err)
	}
	if d.from != nil && use() == nil {
		return nil
	}
	return d.find(use)
}

// find opens one copy after the other, until use succeeds with one.
func (d *download) find(use func() error) error {
	for deadline := time.Now().Add(d.timeout); ; {
		var reasons []string
		unsure, triedS3 := false, false
		for n := range d.ways {
			if n.ID != d.engine.cfg.NodeID && (n.s3 && triedS3 && time.Now().After(deadline) || d.once && !n.Alive) {
				continue
			}
			_ = d.Close() // it was only read
			err := d.connect(n)
			if err == nil {
				err = use()
			}
			if err == nil {
				return nil
			}
			if reason := fmt.Sprintf("node %s: %s", n.Name, err); n.holds && !slices.Contains(reasons, reason) {
				reasons = append(reasons, reason)
			}
			if n.holds && !blob.Is(err, capability.NotFound) {
				unsure, triedS3 = true, triedS3 || n.s3
			}
		}
		_ = d.Close() // it was only read
		switch why := strings.Join(reasons, "; "); {
		case !unsure && len(reasons) > 0:
			return capability.Errorf(capability.Internal, "%w; store the blob again, or fetch it from a backup with "+
				"`wasmatrix operator repair` (%s)", errNoCopy, why)
		case !d.once && !retry.Pause(d.ctx, raftgroup.RetryDelay):
			return capability.FromError(d.ctx.Err())
		case d.once || time.Now().After(deadline):
			return capability.Errorf(capability.Unavailable, "no reachable node has the content of the blob (%s)", why)
		}
	}
}

// way is a node's file, or the object that the node can read from S3.
type way struct {
	Node

	holds, s3 bool          // holds is true if the node should have the content
	patience  time.Duration // 0 for the download's timeout
}

// ways yields where to look: on the disks of the live holders, in S3 through them, and on the other
// disks. The holder that has just failed is the last of them. While S3 works, a holder asks it
// briefly before the other disks, and so fills its own cache.
func (d *download) ways(yield func(way) bool) {
	holders := d.engine.holders()
	if n := slices.IndexFunc(holders, func(h holder) bool { return h.ID == d.node }); n >= 0 {
		holders = slices.Concat(holders[:n], holders[n+1:], holders[n:n+1])
	}
	failed := d.engine.s3Failed.Load()
	early := d.caches && (failed == nil || time.Since(*failed) > awayAfter)
	for _, step := range []struct{ alive, s3 bool }{{true, false}, {true, true}, {false, false}} {
		for _, h := range holders {
			self := h.ID == d.engine.cfg.NodeID
			if (h.Alive || self) != step.alive {
				continue
			}
			if !yield(way{Node: h.Node, holds: true, s3: step.s3}) ||
				self && early && !step.s3 && !yield(way{Node: h.Node, s3: true, patience: d.timeout / 3}) {
				return
			}
		}
	}
	for _, id := range d.formerIDs {
		if !yield(way{Node: d.engine.cfg.Node(id), holds: true}) {
			return
		}
	}
	former := slices.DeleteFunc(d.engine.cfg.Candidates(), func(id string) bool {
		return slices.ContainsFunc(holders, func(h holder) bool { return h.ID == id })
	})
	for _, id := range former[:min(len(former), mostFormer)] {
		if !yield(way{Node: d.engine.cfg.Node(id)}) {
			return
		}
	}
}

// connect opens the copy of a node. It and its pieces return NotFound if they are missing or
// damaged.
func (d *download) connect(w way) (err error) {
	n := w.Node
	switch d.node = n.ID; {
	case n.ID != d.engine.cfg.NodeID:
	case !w.s3:
		d.from, err = d.engine.openFile(d.hash, d.size)
		return err
	default:
		d.from, err = d.engine.openObject(d.ctx, d.hash, cmp.Or(w.patience, d.timeout), d.caches)
		return err
	}
	client, err := d.engine.client(n)
	if err != nil {
		return err
	}
	ctx, watch := stall.NewWatch(d.ctx, d.timeout)
	inTime := func(wait func() error) error {
		if err := watch.Wait(wait); !errors.Is(err, stall.Error{Patience: d.timeout}) {
			return fromNode(err)
		}
		return capability.Errorf(capability.Timeout, "it has not answered within %s", d.timeout)
	}
	var stream pb.BlobReplicaService_ReadBlobContentClient
	err = inTime(func() (err error) {
		if stream, err = client.ReadBlobContent(ctx, laneFor(d.size)); err == nil {
			_, err = blob.Exchange(stream, &pb.ReadBlobContentRequest{Sha256: d.hash[:], SizeBytes: d.size, OnlyDisk: !w.s3})
		}
		return err
	})
	if err != nil {
		watch.Cancel()
		return err
	}
	d.from = &blob.Pipeline{
		Size: d.size, Cancel: watch.Cancel,
		Ask: func(n int64) error { return stream.Send(&pb.ReadBlobContentRequest{Piece: n}) },
		Receive: func() (data []byte, _ error) {
			err := inTime(func() error { resp, err := stream.Recv(); data = resp.GetData(); return err })
			return data, err
		},
	}
	return nil
}

// Close implements [blob.Source].
func (d *download) Close() error {
	from := d.from
	if d.from = nil; from == nil {
		return nil
	}
	return from.Close()
}

// ownFile is this node's copy of a content. It tells the keeper of damage.
type ownFile struct {
	*content.File

	keeper *keeper
	hash   content.Hash
}

func (e *Engine) openFile(hash content.Hash, size int64) (blob.Source, error) {
	f, err := e.contents.Open(hash, size)
	if errors.Is(err, fs.ErrNotExist) {
		if c, en, err := lookUp(e.cfg.Keys.Peek, hash); err != nil || !c.holds(en) {
			e.keeper.missed.Store(true)
		}
		return nil, errNoFile
	} else if err != nil {
		return nil, diskError(err)
	}
	if e.cache.on.Load() {
		f.Touch()
	}
	return ownFile{f, e.keeper, hash}, nil
}

// Piece implements [blob.Source].
func (f ownFile) Piece(n int64) ([]byte, error) {
	data, err := f.File.Piece(n)
	return data, f.report(err)
}

// FillPiece implements [blob.Filler].
func (f ownFile) FillPiece(n int64, into *blob.Buffer) (int, error) {
	length, err := f.File.FillPiece(n, into)
	return length, f.report(err)
}

func (f ownFile) report(err error) error {
	if damage.Is(err) {
		f.keeper.suspect(f.hash, err)
		return capability.Errorf(capability.NotFound, "%w", err)
	}
	return err
}
