package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/blob"
	"github.com/wasmatrix/wasmatrix/capability/blob/content"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// mostFormer is how many nodes besides the holders are asked for a content.
const mostFormer = 16

// errNoCopy is wrapped by the error for a content of which all holders say that they have no good
// copy.
var errNoCopy = errors.New("no node has a good copy of the content")

// download reads a content from any node that has it.
type download struct {
	ctx     context.Context
	engine  *Engine
	hash    content.Hash
	size    int64
	timeout time.Duration

	from blob.Source // nil after an error
	node string      // the id of the node that it is on, or was on last
}

// open returns a reader that holds a copy of a content open.
func (e *Engine) open(ctx context.Context, hash content.Hash, size int64, timeout time.Duration) (*blob.Reader, error) {
	d := &download{ctx: ctx, engine: e, hash: hash, size: size, timeout: timeout}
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
		unsure := false
		for n, holds := range d.nodes {
			_ = d.Close() // it was only read
			err := d.connect(n)
			if err == nil {
				err = use()
			}
			if err == nil {
				return nil
			}
			if holds {
				reasons = append(reasons, fmt.Sprintf("node %s: %s", n.Name, err))
				unsure = unsure || !blob.Is(err, capability.NotFound)
			}
		}
		_ = d.Close() // it was only read
		switch why := strings.Join(reasons, "; "); {
		case !unsure && len(reasons) > 0:
			return capability.Errorf(capability.Internal, "%w; store the blob again, or restore it from a backup (%s)", errNoCopy, why)
		case !retry.Pause(d.ctx, raftgroup.RetryDelay):
			return capability.FromError(d.ctx.Err())
		case time.Now().After(deadline):
			return capability.Errorf(capability.Unavailable, "no reachable node has the content of the blob (%s)", why)
		}
	}
}

// nodes yields the nodes to ask, and whether they should have the content. The holder that has just
// failed is the last of them.
func (d *download) nodes(yield func(n Node, holds bool) bool) {
	holders := d.engine.holders()
	if n := slices.IndexFunc(holders, func(h holder) bool { return h.ID == d.node }); n >= 0 {
		holders = slices.Concat(holders[:n], holders[n+1:], holders[n:n+1])
	}
	for _, h := range holders {
		if !yield(h.Node, true) {
			return
		}
	}
	former := slices.DeleteFunc(d.engine.cfg.Candidates(), func(id string) bool {
		return slices.ContainsFunc(holders, func(h holder) bool { return h.ID == id })
	})
	for _, id := range former[:min(len(former), mostFormer)] {
		if !yield(d.engine.cfg.Node(id), false) {
			return
		}
	}
}

// connect opens the copy of a node. It and its pieces return NotFound if they are missing or
// damaged.
func (d *download) connect(n Node) (err error) {
	if d.node = n.ID; n.ID == d.engine.cfg.NodeID {
		d.from, err = d.engine.openFile(d.hash, d.size)
		return err
	}
	client, err := d.engine.client(n)
	if err != nil {
		return err
	}
	ctx, watch := stall.NewWatch(d.ctx, d.timeout)
	inTime := func(wait func() error) error {
		if err := watch.Wait(wait); !errors.Is(err, stall.Error{Patience: d.timeout}) {
			return fromNode(n, err)
		}
		return capability.Errorf(capability.Timeout, "it has not answered within %s", d.timeout)
	}
	var stream pb.BlobReplicaService_ReadBlobContentClient
	err = inTime(func() (err error) {
		if stream, err = client.ReadBlobContent(ctx, laneFor(d.size)); err == nil {
			_, err = blob.Exchange(stream, &pb.ReadBlobContentRequest{Sha256: d.hash[:], SizeBytes: d.size})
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
		e.keeper.missed.Store(true)
		return nil, capability.Errorf(capability.NotFound, "it has no copy")
	} else if err != nil {
		return nil, diskError(err)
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
