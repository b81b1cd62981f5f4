package replica

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// hashesPerCall is how many blocks two replicas compare at once: 64 MiB.
const hashesPerCall = 1 << 14

// Tailor implements [raftlink.Tailored]. It leaves out the blocks that the receiver has.
func (r *sender) Tailor(ctx context.Context, nodeID string, size *int64) error {
	has, err := r.store.ask(ctx, nodeID, &pb.CopyRequest{Kind: pb.CopyRequest_KIND_FILES, Index: r.manifest.GetIndex()})
	if errors.Is(err, errRefused) || errors.Is(err, raftgroup.ErrNoCalls) || err == nil && len(has.GetSums()) == 0 {
		return nil // it is new, or still starts
	}
	if err == nil {
		err = r.begin()
	}
	if err != nil {
		return err
	}
	theirs := map[key]*pb.DatabaseSum{}
	for _, sum := range has.GetSums() {
		theirs[key{sum.GetProviderId(), sum.GetName()}] = sum
	}
	m := proto.CloneOf(r.manifest)
	m.Patches = has.GetState()
	for _, d := range m.GetDatabases() {
		k, content := key{d.GetProviderId(), d.GetName()}, d.GetContent()
		own, sum := r.store.state.named(k, content.GetName()), theirs[k]
		switch blocks := pages.Blocks(content.GetSize()); {
		case own == nil, sum == nil:
		case sum.GetTransactions() == d.GetTransactions() && sum.GetSum() == pages.SumOf(decodeChecksums(content.GetChecksums())):
			content.Sent = make([]byte, (blocks+7)/8)
		case blocks > entryBlocks:
			if content.Sent, err = r.differing(ctx, nodeID, own, blocks); err != nil {
				return fmt.Errorf("compare %s: %w", k.part(), err)
			}
		}
	}
	*size, err = r.plan(m)
	return err
}

// differing returns a bit for each of the first blocks of a database that a replica doesn't have.
// It leaves out those that are damaged here, since the replica's may be right.
func (r *sender) differing(ctx context.Context, nodeID string, s *stored, blocks uint32) ([]byte, error) {
	sent := make([]byte, (blocks+7)/8)
	for first := uint32(0); first < blocks; first += hashesPerCall {
		var (
			own     []uint64
			reading sync.WaitGroup
		)
		reading.Go(func() { own = hashesOf(s, first) })
		theirs, err := r.store.ask(ctx, nodeID,
			&pb.CopyRequest{Kind: pb.CopyRequest_KIND_HASHES, ProviderId: s.provider, Name: s.name, After: uint64(first)})
		if reading.Wait(); err != nil {
			return nil, err
		}
		for at := range min(blocks-first, hashesPerCall) {
			if n := first + at; int(at) >= min(len(own), len(theirs.GetHashes())) || own[at] != 0 && own[at] != theirs.GetHashes()[at] {
				sent[n/8] |= 1 << (n % 8)
			}
		}
	}
	return sent, nil
}

// hashesOf reads the blocks of one call, and returns 0 for those that it can't. s may be nil.
//
// The checksums in memory aren't enough. One of four billion changed blocks would keep its own, and
// stay old for good. And they don't know what an interrupted transfer has written.
func hashesOf(s *stored, first uint32) (all []uint64) {
	block := make([]byte, pages.BlockSize)
	for n := first; s != nil && n < pages.Blocks(s.file.State().Size) && len(all) < hashesPerCall; n++ {
		var hash uint64
		if _, err := s.file.Check(n, block); err == nil || errors.Is(err, pages.ErrAhead) {
			hash = uint64(pages.Checksum(block))<<32 | uint64(crc32.ChecksumIEEE(block))
		}
		all = append(all, hash)
	}
	return all
}

func isSent(file *pb.StoredFile, n uint32) bool {
	return int(n/8) >= len(file.GetSent()) || file.GetSent()[n/8]&(1<<(n%8)) != 0
}

// sentRuns yields the positions and lengths of the parts of a file that a transfer has.
func sentRuns(file *pb.StoredFile) iter.Seq2[int64, int64] {
	return func(yield func(at, length int64) bool) {
		for n, blocks := uint32(0), pages.Blocks(file.GetSize()); n < blocks; n++ {
			first := n
			if !isSent(file, n) {
				continue
			}
			for n+1 < min(blocks, first+entryBlocks) && isSent(file, n+1) {
				n++
			}
			if at := int64(first) * pages.BlockSize; !yield(at, min(int64(n+1)*pages.BlockSize, file.GetSize())-at) {
				return
			}
		}
	}
}

func sentBytes(files ...*pb.StoredFile) (size int64) {
	for _, file := range files {
		for _, length := range sentRuns(file) {
			size += length
		}
	}
	return size
}

// withReaches returns some bytes with the reach after each part, and their new size.
func (s *snapshots) withReaches(from io.Reader, size int64) (io.Reader, int64) {
	var parts []io.Reader
	for left := size; left > 0; left -= patchBytes {
		parts, size = append(parts, io.LimitReader(from, min(left, patchBytes)), &reach{store: s}), size+8
	}
	return io.MultiReader(parts...), size
}
