package history

import (
	"context"

	"github.com/klauspost/compress/s2"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// packBytes is the size of the records at which a pack is complete.
const packBytes = 1 << 20

// Packer turns images and changes into packs for a [Replay]. A pack is records in one block of S2.
type Packer struct {
	// Add gets each pack, and may keep it.
	Add func(pack []byte) error

	records records
}

// Changes adds the commits in a range of applied entries. It returns [ErrHole] if the log lacks
// any.
func (p *Packer) Changes(ctx context.Context, from *Log, in Range) error {
	r := reader{log: from, needed: AllApps}
	return r.commits(ctx, in, func(c *pb.DatabaseChange) error { return r.whole(ctx, c, p.record) })
}

// Image adds a whole database. If its content can't be read, a replay takes it for damaged.
func (p *Packer) Image(ctx context.Context, s State) error {
	size := s.Content.Size()
	piece := &pb.DatabaseChange{Index: s.Index, ProviderId: s.Provider, Name: s.Name}
	piece.Commit = &pb.ChangeCommit{Image: true, Size: size, Sum: s.Sum, Owner: s.Owner}
	if err := p.record(piece); err != nil {
		return err
	}
	piece.Commit = nil
	block := make([]byte, pages.BlockSize)
	for n := range pages.Blocks(size) {
		if err := s.Content.ReadBlock(n, 0, block); err != nil {
			return err
		}
		if piece.Delta = AppendDelta(piece.GetDelta(), n, nil, block); len(piece.GetDelta()) < packBytes/4 && n+1 < pages.Blocks(size) {
			continue
		}
		if err := p.record(piece); err != nil {
			return err
		}
		if piece.Delta = piece.GetDelta()[:0]; ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

func (p *Packer) record(c *pb.DatabaseChange) (err error) {
	if p.records, err = p.records.append(c); err != nil || len(p.records) < packBytes {
		return err
	}
	return p.Flush()
}

// Flush completes the last pack.
func (p *Packer) Flush() error {
	if len(p.records) == 0 {
		return nil
	}
	pack := s2.Encode(nil, p.records)
	p.records = p.records[:0]
	return p.Add(pack)
}
