package raftlink

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// These are the files of a snapshot. Raft writes the first two.
const (
	stateFile = "state.bin"
	metaFile  = "meta.json" // has the checksum of stateFile
	sumFile   = "meta.sum"  // has the checksum of metaFile
)

// snapshot is the directory of a complete snapshot. It doesn't change after load.
type snapshot struct {
	dir         string
	term, index uint64 // from its name

	sum  []byte // the content of sumFile
	meta struct {
		raft.SnapshotMeta

		CRC []byte
	}
}

// snapshotIn returns nil if dir doesn't have the name of a snapshot.
func snapshotIn(dir string) *snapshot {
	const name = "%d-%d-%d"
	s := &snapshot{dir: dir}
	var at int64
	_, err := fmt.Sscanf(filepath.Base(dir), name, &s.term, &s.index, &at)
	if err != nil || filepath.Base(dir) != fmt.Sprintf(name, s.term, s.index, at) {
		return nil
	}
	return s
}

// load reads the metadata, and writes its checksum if there is none yet.
func (s *snapshot) load() error {
	raw, err := os.ReadFile(filepath.Join(s.dir, metaFile))
	if err != nil {
		return ReadError(s.dir, err)
	}
	if err := json.Unmarshal(raw, &s.meta); err != nil { //nolint:musttag // Raft's format
		return damage.Errorf(s.dir, "%s: %w", metaFile, err)
	}
	if m := s.meta; m.ID != filepath.Base(s.dir) || m.Term != s.term || m.Index != s.index || m.Version != raft.SnapshotVersionMax {
		return damage.Errorf(s.dir, "%s describes another snapshot", metaFile)
	}
	s.sum = sumOfMeta(raw)
	if _, err := os.Stat(filepath.Join(s.dir, sumFile)); !errors.Is(err, fs.ErrNotExist) {
		return ReadError(s.dir, err)
	}
	return atomicfile.Write(filepath.Join(s.dir, sumFile), s.sum)
}

func sumOfMeta(raw []byte) []byte { return fmt.Appendf(nil, "%08x\n", atomicfile.Checksum(0, raw)) }

// checkMeta returns an error unless the metadata and its checksum are what load has seen.
func (s *snapshot) checkMeta() error {
	raw, err := os.ReadFile(filepath.Join(s.dir, metaFile))
	if err != nil {
		return ReadError(s.dir, err)
	}
	sum, err := os.ReadFile(filepath.Join(s.dir, sumFile))
	if err != nil {
		return ReadError(s.dir, err)
	}
	if !bytes.Equal(sum, s.sum) || !bytes.Equal(sumOfMeta(raw), s.sum) {
		return damage.Errorf(s.dir, "%s has a wrong checksum", metaFile)
	}
	return nil
}

// verify reads all files.
func (s *snapshot) verify(ctx context.Context, pace damage.Pace) error {
	if err := s.checkMeta(); err != nil {
		return err
	}
	f, err := os.Open(filepath.Join(s.dir, stateFile))
	if err != nil {
		return ReadError(s.dir, err)
	}
	defer f.Close()
	sum, size := crc64.New(crc64.MakeTable(crc64.ECMA)), int64(0)
	for n := int64(verifyStep); n == verifyStep; size += n {
		if n, err = io.Copy(sum, io.LimitReader(f, verifyStep)); err != nil {
			return ReadError(s.dir, err)
		}
		if err := pace.Read(ctx, int(n)); err != nil {
			return err
		}
	}
	if size != s.meta.Size {
		return damage.Errorf(s.dir, "%s has %d bytes instead of %d", stateFile, size, s.meta.Size)
	}
	if !bytes.Equal(sum.Sum(nil), s.meta.CRC) {
		return damage.Errorf(s.dir, "%s has a wrong checksum", stateFile)
	}
	return nil
}

// removeSnapshots deletes snapshots, so that a crash leaves no half of one.
func removeSnapshots(all ...*snapshot) error {
	for _, s := range all {
		err := atomicfile.Rename(s.dir, s.dir+unfinished)
		if err == nil {
			err = os.RemoveAll(s.dir + unfinished)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
