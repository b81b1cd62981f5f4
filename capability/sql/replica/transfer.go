package replica

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// maxManifest is far more than the remembered calls and the databases take.
	maxManifest = 64 << 20
	// syncEvery limits the received data that waits for the disk, so that other syncs stay quick.
	syncEvery = 32 << 20
)

// sender reads a snapshot for another replica: the length of the manifest, the manifest, its files,
// and their reach. The files change meanwhile. The receiver repairs that with the log, as it would
// after a crash.
type sender struct {
	store *snapshots
	parts io.Reader
	files []*os.File
	begun bool // Raft also opens a snapshot to restore it, which reads nothing
}

func (s *snapshots) send(m *pb.DatabaseManifest) (_ io.ReadCloser, size int64, err error) {
	raw, err := encodeManifest(m)
	if err != nil {
		return nil, 0, err
	}
	r := &sender{store: s}
	parts := []io.Reader{bytes.NewReader(binary.BigEndian.AppendUint64(nil, uint64(len(raw)))), bytes.NewReader(raw)}
	size = int64(8 + len(raw) + 8)
	for _, named := range filesOf(m) {
		file, err := os.Open(filepath.Join(s.dir, named.GetName()))
		if err != nil {
			return nil, 0, errors.Join(err, r.Close())
		}
		r.files = append(r.files, file)
		parts = append(parts, io.LimitReader(io.MultiReader(file, zeros{}), named.GetSize())) // it may have shrunk
		size += named.GetSize()
	}
	r.parts = io.MultiReader(append(parts, &reach{store: s})...)
	return r, size, nil
}

func (r *sender) Read(b []byte) (int, error) {
	if !r.begun {
		r.begun = true
		r.store.mu.Lock()
		r.store.senders++
		r.store.mu.Unlock()
	}
	return r.parts.Read(b)
}

func (r *sender) Close() (err error) {
	if r.begun {
		r.store.mu.Lock()
		r.store.senders--
		r.store.sent, r.begun = time.Now(), false
		r.store.mu.Unlock()
	}
	for _, file := range r.files {
		err = errors.Join(err, file.Close())
	}
	r.files = nil
	return err
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

// reach reads as the index of the last entry at the time when it is read.
type reach struct {
	store *snapshots
	index *bytes.Reader
}

func (r *reach) Read(b []byte) (int, error) {
	if r.index == nil {
		last, err := r.store.log.LastIndex()
		if err != nil {
			return 0, err
		}
		r.index = bytes.NewReader(binary.BigEndian.AppendUint64(nil, last))
	}
	return r.index.Read(b)
}

// receive writes the files of a snapshot under new names, and returns their manifest. After an
// error, the manifest names the files that were created.
func receive(r io.Reader, dir string) (*pb.DatabaseManifest, error) {
	var length uint64
	if err := binary.Read(r, binary.BigEndian, &length); err != nil || length > maxManifest {
		return nil, errors.Join(errManifest, err)
	}
	raw, err := io.ReadAll(io.LimitReader(r, int64(length)))
	if err != nil {
		return nil, err
	}
	m, err := decodeManifest(raw)
	if err != nil {
		return nil, err
	}
	for _, file := range filesOf(m) {
		file.Name = ""
	}
	for _, d := range m.GetDatabases() {
		k := key{d.GetProviderId(), d.GetName()}
		if err := k.validate(); err != nil {
			return m, err
		}
		if err := receiveFile(r, dir, k, ".db", d.GetContent()); err != nil {
			return m, err
		}
		if err := receiveFile(r, dir, k, ".staged", d.GetStaged()); err != nil {
			return m, err
		}
	}
	m.Origin = rand.Text()
	return m, errors.Join(binary.Read(r, binary.BigEndian, &m.Reach), atomicfile.SyncDir(dir))
}

// validate returns an error unless a key can be part of a file's name.
func (k key) validate() error {
	return errors.Join(capability.ValidateDatabase(k.provider), capability.ValidateDatabase(k.name))
}

func receiveFile(r io.Reader, dir string, k key, suffix string, named *pb.StoredFile) error {
	if named == nil {
		return nil
	}
	file, err := createFile(dir, k, suffix)
	if err != nil {
		return err
	}
	named.Name = filepath.Base(file.Name())
	for left := named.GetSize(); left > 0 && err == nil; left -= syncEvery {
		if _, err = io.CopyN(file, r, min(left, syncEvery)); err == nil {
			err = file.Sync()
		}
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("receive database %s: %w", k.name, err)
	}
	return nil
}
