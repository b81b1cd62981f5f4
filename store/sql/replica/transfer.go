package replica

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// maxManifest is enough for the checksums of a terabyte.
	maxManifest = 1 << 30
	// syncEvery limits the received data that waits for the disk, so that other syncs stay quick.
	syncEvery = 32 << 20
)

// sender reads a snapshot for another replica: the length of the manifest, the manifest, its files,
// and their reach. The files change meanwhile. The receiver repairs that with the log, as it would
// after a crash.
//
// Damage must not spread, so the sender fails when it finds some, and Raft tries again. Only
// damage that can't be healed is sent, as zeros.
type sender struct {
	store    *snapshots
	manifest *pb.DatabaseManifest
	parts    io.Reader
	files    []*os.File
	begun    bool // Raft also opens a snapshot to restore it, which reads nothing
}

func (s *snapshots) send(m *pb.DatabaseManifest) (io.ReadCloser, int64, error) {
	r := &sender{store: s}
	size, err := r.plan(m)
	if err != nil {
		return nil, 0, errors.Join(err, r.Close())
	}
	return r, size, nil
}

// plan makes the sender read a manifest with its files, and returns their size.
func (r *sender) plan(m *pb.DatabaseManifest) (size int64, _ error) {
	raw, err := encodeManifest(withoutDisputed(m))
	if err != nil {
		return 0, err
	}
	var parts []io.Reader
	s, block := r.store, make([]byte, pages.BlockSize)
	for _, d := range m.GetDatabases() {
		if content := d.GetContent(); content != nil {
			parts = append(parts, io.LimitReader(&pieces{next: s.contentOf(d, block)}, sentBytes(content)))
		}
		if staged := d.GetStaged(); staged != nil {
			file, err := os.Open(filepath.Join(s.dir, staged.GetName()))
			var records io.ReaderAt = bytes.NewReader(nil) // without the file, all its blocks are bad
			if err == nil {
				r.files, records = append(r.files, file), file
			} else if !errors.Is(err, fs.ErrNotExist) {
				return 0, err
			}
			parts = append(parts, io.LimitReader(&pieces{next: s.stagedOf(m, records, staged)}, staged.GetSize()))
		}
	}
	files, size := io.MultiReader(parts...), sentBytes(filesOf(m)...)
	if m.GetPatches() != "" {
		files, size = s.withReaches(files, size)
	}
	head := append(binary.BigEndian.AppendUint64(nil, uint64(len(raw))), raw...)
	r.manifest, r.parts = m, io.MultiReader(bytes.NewReader(head), files, &reach{store: s})
	return int64(len(head)) + size + 8, nil
}

// begin makes the replica keep its log for the receiver.
func (r *sender) begin() error {
	if !r.begun {
		r.begun = true
		r.store.mu.Lock()
		r.store.senders++
		r.store.mu.Unlock()
		for _, s := range r.store.state.databases() { // rather than after gigabytes of other databases
			if why := s.file.Damage(); why != nil && r.store.state.healing(s) {
				return fmt.Errorf("%s is being healed: %w", s.part(), why)
			}
		}
	}
	return nil
}

func (r *sender) Read(b []byte) (int, error) {
	if err := r.begin(); err != nil {
		return 0, err
	}
	return fill(b, r.parts)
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

// withoutDisputed returns a manifest without the checksums of disputed blocks. With them, the
// receiver would count as a second voice for the sender's content.
func withoutDisputed(m *pb.DatabaseManifest) *pb.DatabaseManifest {
	if !slices.ContainsFunc(m.GetDatabases(), func(d *pb.StoredDatabase) bool { return len(d.GetDisputed()) > 0 }) {
		return m
	}
	m = proto.CloneOf(m)
	for _, d := range m.GetDatabases() {
		for _, n := range d.GetDisputed() {
			setChecksum(d.GetContent(), n, pages.Unknown)
		}
		d.Disputed = nil
	}
	return m
}

// pieces reads what next returns, one piece after another.
type pieces struct {
	next func() ([]byte, error)
	left []byte
}

func (p *pieces) Read(b []byte) (n int, err error) {
	if len(p.left) == 0 {
		if p.left, err = p.next(); err != nil {
			return 0, err
		}
	}
	n = copy(b, p.left)
	p.left = p.left[n:]
	return n, nil
}

// contentOf returns a function that returns the next block of a database, in a buffer.
func (s *snapshots) contentOf(d *pb.StoredDatabase, block []byte) func() ([]byte, error) {
	var (
		k       = key{d.GetProviderId(), d.GetName()}
		from    *stored
		damaged bool // and that lasts
		n       uint32
	)
	return func() ([]byte, error) {
		if n == 0 {
			if from = s.state.named(k, d.GetContent().GetName()); from == nil {
				return nil, fmt.Errorf("the file of %s has been replaced", k.part())
			}
			damaged = from.file.Damage() != nil && !s.state.healing(from)
		}
		for !isSent(d.GetContent(), n) {
			n++
		}
		_, err := from.file.Check(n, block)
		switch n++; {
		case damaged && (n == 1 || isDamage(err)): // without the first block, SQLite refuses the file
			clear(block)
		case err != nil && !errors.Is(err, pages.ErrAhead):
			return nil, fmt.Errorf("read %s: %w", k.part(), err)
		}
		return block, nil
	}
}

// stagedOf returns a function that returns the next record of a staged file. If one is damaged, it
// fails once, and asks for a new snapshot. That has no such file if the transaction has ended.
func (s *snapshots) stagedOf(m *pb.DatabaseManifest, file io.ReaderAt, named *pb.StoredFile) func() ([]byte, error) {
	r := readStaged(file, named.GetChecksums())
	return func() ([]byte, error) {
		if _, _, good := r.next(); good {
			return r.record, nil
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.refused == idOf(m) {
			return r.record, nil
		}
		s.refused = idOf(m)
		select {
		case s.state.due <- snapshotBytes / (entryBlocks * record):
		default: // one is due already
		}
		return nil, fmt.Errorf("%s is damaged", named.GetName())
	}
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

// receive writes the files of the snapshot at an index, and returns their manifest. They get new
// names, unless they are patched. After an error, the manifest names the files that were written.
func receive(r io.Reader, store *snapshots, index uint64) (_ *pb.DatabaseManifest, err error) {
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
	to := &receiver{from: r, dir: pages.NewDir(store.dir, openFiles, nil), buffer: make([]byte, entryBlocks*pages.BlockSize)}
	defer func() { err = errors.Join(err, to.dir.Close()) }()
	if m.GetPatches() != "" {
		if err := to.beginPatch(store, m, index); err != nil {
			return m, err
		}
	}
	for _, d := range m.GetDatabases() {
		k := key{d.GetProviderId(), d.GetName()}
		if err := k.validate(); err != nil {
			return m, err
		}
		if err := to.file(k, ".db", d.GetContent()); err != nil {
			return m, err
		}
		if err := to.file(k, ".staged", d.GetStaged()); err != nil {
			return m, err
		}
	}
	m.Origin, m.Patches = rand.Text(), ""
	return m, errors.Join(binary.Read(r, binary.BigEndian, &m.Reach), to.dir.Sync(), atomicfile.SyncPath(store.dir))
}

// validate returns an error unless a key can be part of a file's name.
func (k key) validate() error {
	return errors.Join(capability.ValidateDatabase(k.provider), capability.ValidateDatabase(k.name))
}

// receiver writes the files of a snapshot.
type receiver struct {
	from     io.Reader
	dir      *pages.Dir
	buffer   []byte
	unsynced int // bytes
}

func (r *receiver) file(k key, suffix string, named *pb.StoredFile) error {
	if named == nil {
		return nil
	}
	var err error
	file := r.dir.Disk(named.GetName())
	if named.GetName() == "" {
		if file, err = createFile(r.dir, k, suffix); err != nil {
			return err
		}
	}
	named.Name = file.Base()
	for at, length := range sentRuns(named) {
		piece := r.buffer[:length]
		if _, err = io.ReadFull(r.from, piece); err == nil {
			_, err = file.WriteAt(piece, at)
		}
		if r.unsynced += len(piece); r.unsynced >= syncEvery && err == nil {
			r.unsynced, err = 0, r.dir.Sync()
		}
		if err != nil {
			return fmt.Errorf("receive database %s: %w", k.name, err)
		}
	}
	named.Sent = nil
	return nil
}
