package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// manifestMagic begins a manifest and ends with its version. The manifest's checksum follows.
const (
	manifestMagic = "wmsql\x01"
	manifestHead  = len(manifestMagic) + 4
)

// catchUp is how long the log is kept for a replica that has received the files.
const catchUp = 10 * time.Second

// snapshots is Raft's store of snapshots. It has one: a manifest that names the files.
type snapshots struct {
	path  string // of the manifest
	dir   string // of the files
	log   raft.LogStore
	state *fsm // uses the files
	ask   func(ctx context.Context, nodeID string, request *pb.CopyRequest) (*pb.CopyResponse, error)

	writing sync.Mutex // held while the manifest is replaced, around mu
	frozen  bool       // the state is closed, and another one may own the manifest; guarded by writing

	mu       sync.Mutex           // guards the fields below
	manifest *pb.DatabaseManifest // nil if there is none
	senders  int
	sent     time.Time
	refused  string // the snapshot that wasn't sent because a staged file is damaged
}

var _ raft.SnapshotStore = (*snapshots)(nil)

func openSnapshots(path, dir string, log raft.LogStore) (*snapshots, error) {
	s := &snapshots{path: path, dir: dir, log: log}
	switch raw, err := os.ReadFile(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	default:
		if s.manifest, err = decodeManifest(raw); err != nil {
			return nil, &damage.Error{Path: path, Cause: err}
		}
	}
	first, err := log.FirstIndex()
	if err == nil && first > s.manifest.GetIndex()+1 {
		err = damage.Errorf(path, "it is missing or stale: it ends with entry %d, and the log begins with %d",
			s.manifest.GetIndex(), first)
	}
	return s, err
}

func encodeManifest(m *pb.DatabaseManifest) ([]byte, error) {
	raw, err := proto.MarshalOptions{}.MarshalAppend([]byte(manifestMagic+"\x00\x00\x00\x00"), m)
	if err == nil {
		binary.BigEndian.PutUint32(raw[len(manifestMagic):], crc32.ChecksumIEEE(raw[manifestHead:]))
	}
	return raw, err
}

var errManifest = errors.New("the manifest doesn't match its checksum, or has an unknown version")

func decodeManifest(raw []byte) (*pb.DatabaseManifest, error) {
	const head = manifestHead
	m := &pb.DatabaseManifest{}
	if len(raw) < head || string(raw[:len(manifestMagic)]) != manifestMagic ||
		binary.BigEndian.Uint32(raw[head-4:]) != crc32.ChecksumIEEE(raw[head:]) || proto.Unmarshal(raw[head:], m) != nil {
		return nil, errManifest
	}
	return m, nil
}

// filesOf returns the files of a manifest, in the order in which they are sent.
func filesOf(m *pb.DatabaseManifest) (all []*pb.StoredFile) {
	for _, d := range m.GetDatabases() {
		for _, file := range []*pb.StoredFile{d.GetContent(), d.GetStaged()} {
			if file != nil {
				all = append(all, file)
			}
		}
	}
	return all
}

func (s *snapshots) current() *pb.DatabaseManifest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.manifest
}

// sending reports whether another replica is receiving the files, or has just done so.
func (s *snapshots) sending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.senders > 0 || time.Since(s.sent) < catchUp
}

// replace writes a manifest. One of this node's own files is refused if others have arrived since.
func (s *snapshots) replace(m *pb.DatabaseManifest, own bool) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if own && (m.GetOrigin() != s.current().GetOrigin() || s.state.yielded.Load()) {
		return errors.New("another replica has sent its files in the meantime")
	}
	return s.write(m)
}

// write writes a manifest. The lock writing must be held.
func (s *snapshots) write(m *pb.DatabaseManifest) error {
	raw, err := encodeManifest(m)
	if err == nil {
		err = atomicfile.Write(s.path, raw)
	}
	if err != nil {
		return fmt.Errorf("write the manifest: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.manifest = m
	return nil
}

// amend changes what the manifest says about its files, without a new snapshot. edit gets a copy of
// each database that outdated reports.
func (s *snapshots) amend(outdated func(*pb.StoredDatabase) bool, edit func(*pb.StoredDatabase) error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.frozen || !slices.ContainsFunc(s.current().GetDatabases(), outdated) {
		return nil
	}
	m := proto.CloneOf(s.current())
	for at, d := range m.GetDatabases() {
		if !outdated(d) {
			m.Databases[at] = s.current().GetDatabases()[at] // which the state has in memory anyway
			continue
		}
		if err := edit(d); err != nil {
			return err
		}
	}
	return s.write(m)
}

// freeze sets whether amend and verify leave the manifest alone.
func (s *snapshots) freeze(frozen bool) {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.frozen = frozen
}

// verify reads the manifest. If that is damaged, it writes it again from memory.
func (s *snapshots) verify(found *damage.List) error {
	const part = "manifest of the databases"
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.frozen || s.current() == nil {
		return nil
	}
	var m *pb.DatabaseManifest
	raw, err := os.ReadFile(s.path)
	if err == nil {
		m, err = decodeManifest(raw)
	}
	if err == nil && !proto.Equal(m, s.current()) {
		err = errors.New("it is stale")
	}
	if err != nil {
		found.Found(part, err)
		if err := s.write(s.current()); err != nil {
			return err
		}
	}
	found.Healed(part)
	return nil
}

func idOf(m *pb.DatabaseManifest) string { return fmt.Sprintf("%d-%d", m.GetTerm(), m.GetIndex()) }

func metaOf(m *pb.DatabaseManifest) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: idOf(m), Index: m.GetIndex(), Term: m.GetTerm(),
		Configuration: raft.DecodeConfiguration(m.GetConfiguration()), ConfigurationIndex: m.GetConfigurationIndex(),
	}
}

// List implements [raft.SnapshotStore].
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	if m := s.current(); m != nil {
		return []*raft.SnapshotMeta{metaOf(m)}, nil
	}
	return nil, nil
}

// Open implements [raft.SnapshotStore].
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m := s.current()
	if m == nil || idOf(m) != id {
		return nil, nil, fmt.Errorf("snapshot %s has been replaced", id)
	}
	r, size, err := s.send(m)
	if err != nil {
		return nil, nil, err
	}
	meta := metaOf(m)
	meta.Size = size
	return meta, r, nil
}

// Create implements [raft.SnapshotStore].
func (s *snapshots) Create(
	_ raft.SnapshotVersion, index, term uint64, c raft.Configuration, configurationIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	return &sink{store: s, at: &pb.DatabaseManifest{
		Index: index, Term: term, Configuration: raft.EncodeConfiguration(c), ConfigurationIndex: configurationIndex,
	}}, nil
}

// sink is a snapshot that is being made. Either a checkpoint calls keep, or Raft writes what
// another replica sends.
type sink struct {
	store *snapshots
	at    *pb.DatabaseManifest // its place in the log

	pipe     *io.PipeWriter // nil until the first write
	done     chan struct{}  // closed when the fields below are set
	received *pb.DatabaseManifest
	err      error
}

func (s *sink) ID() string { return idOf(s.at) }

func (s *sink) keep(m *pb.DatabaseManifest) error {
	s.place(m)
	return s.store.replace(m, true)
}

func (s *sink) place(m *pb.DatabaseManifest) {
	m.Index, m.Term = s.at.GetIndex(), s.at.GetTerm()
	m.Configuration, m.ConfigurationIndex = s.at.GetConfiguration(), s.at.GetConfigurationIndex()
}

func (s *sink) Write(b []byte) (int, error) {
	if s.pipe == nil {
		var r *io.PipeReader
		r, s.pipe = io.Pipe()
		s.done = make(chan struct{})
		go func() {
			defer close(s.done)
			s.received, s.err = receive(r, s.store, s.at.GetIndex())
			r.CloseWithError(s.err)
		}()
	}
	return s.pipe.Write(b)
}

// Close makes the received files those of this node.
func (s *sink) Close() error {
	if !s.wait() {
		return nil
	}
	if s.err != nil {
		return errors.Join(s.err, s.discard())
	}
	s.place(s.received)
	err := s.store.replace(s.received, false) // after an error, the manifest may be on disk and need the files
	if err != nil && s.store.state.yielded.Load() {
		s.store.state.fail(err)
	}
	return err
}

// Cancel deletes the received files.
func (s *sink) Cancel() error {
	if !s.wait() {
		return nil
	}
	return s.discard()
}

// wait ends the receiving, and reports whether there was any.
func (s *sink) wait() bool {
	if s.pipe == nil {
		return false
	}
	_ = s.pipe.Close() // never fails
	<-s.done
	s.pipe = nil
	return true
}

func (s *sink) discard() (err error) {
	if f := s.store.state; f.yielded.Load() { // the next state deletes the new files
		f.fail(cmp.Or(s.err, errYielded))
		return nil
	}
	for _, file := range filesOf(s.received) {
		if file.GetName() != "" {
			err = errors.Join(err, os.Remove(filepath.Join(s.store.dir, file.GetName())))
		}
	}
	return err
}
