package replica

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// The bytes that a manifest has for each block of a database, and for each block of a staged file.
const (
	checksumSize  = 4
	stagedSumSize = 8
)

func encodeChecksums(checksums []uint32) []byte {
	raw := make([]byte, 0, len(checksums)*checksumSize)
	for _, checksum := range checksums {
		raw = binary.BigEndian.AppendUint32(raw, checksum)
	}
	return raw
}

func decodeChecksums(raw []byte) []uint32 {
	checksums := make([]uint32, len(raw)/checksumSize)
	for n := range checksums {
		checksums[n] = binary.BigEndian.Uint32(raw[n*checksumSize:])
	}
	return checksums
}

// setChecksum sets the checksum of a block, if the file has that block.
func setChecksum(content *pb.StoredFile, n, checksum uint32) {
	if at := int(n) * checksumSize; at < len(content.GetChecksums()) {
		binary.BigEndian.PutUint32(content.GetChecksums()[at:], checksum)
	}
}

func checksumBytes(m *pb.DatabaseManifest) (size int64) {
	for _, d := range m.GetDatabases() {
		size += int64(len(d.GetContent().GetChecksums()) + len(d.GetStaged().GetChecksums()))
	}
	return size
}

// migrate adds the checksums to a manifest of data format 2, which an earlier version has written
// or sent. It changes only the manifest, so a crash leaves either format.
//
// The files may have blocks of later entries. Their checksums become right when the entries are
// applied again. Only a comparison with other replicas finds damage that the files already have.
func (f *fsm) migrate() error {
	contentLacks := func(d *pb.StoredDatabase) bool {
		return len(d.GetContent().GetChecksums()) != int(pages.Blocks(d.GetContent().GetSize()))*checksumSize
	}
	stagedLacks := func(d *pb.StoredDatabase) bool {
		return int64(len(d.GetStaged().GetChecksums())) != d.GetStaged().GetSize()/record*stagedSumSize
	}
	return f.snapshots.amend(
		func(d *pb.StoredDatabase) bool { return contentLacks(d) || stagedLacks(d) },
		func(d *pb.StoredDatabase) (err error) {
			f.log.Info("computing the checksums of a database", "provider", d.GetProviderId(), "database", d.GetName())
			if contentLacks(d) {
				err = addChecksums(f.dir, d.GetContent())
			}
			if stagedLacks(d) {
				err = errors.Join(err, addStagedSums(f.dir, d.GetStaged()))
			}
			return err
		})
}

func addChecksums(dir string, content *pb.StoredFile) error {
	file, err := os.Open(filepath.Join(dir, content.GetName()))
	if errors.Is(err, fs.ErrNotExist) {
		content.Checksums = encodeChecksums(make([]uint32, pages.Blocks(content.GetSize()))) // all are unknown
		return nil
	}
	if err != nil {
		return err
	}
	checksums, err := pages.Checksums(bufio.NewReaderSize(file, int(min(checkEvery, content.GetSize()))), content.GetSize())
	content.Checksums = encodeChecksums(checksums)
	return errors.Join(err, file.Close())
}

// addStagedSums returns a [*damage.Error] if the file is cut or missing. Nothing else says which
// blocks it had.
func addStagedSums(dir string, staged *pb.StoredFile) error {
	path := filepath.Join(dir, staged.GetName())
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return &damage.Error{Path: path, Cause: fs.ErrNotExist}
	}
	if err != nil {
		return err
	}
	defer file.Close()
	r, b := bufio.NewReaderSize(file, checkEvery), make([]byte, record)
	staged.Checksums = nil
	for range staged.GetSize() / record {
		if _, err := io.ReadFull(r, b); err != nil {
			return &damage.Error{Path: path, Cause: err}
		}
		staged.Checksums = appendStagedSums(staged.GetChecksums(), b)
	}
	return nil
}
