package replica

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability/sql/pages"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// A snapshot is due when the log has grown by this size. It costs a sync, and no copy. The log
	// holds up to twice as much.
	snapshotBytes = 12 << 20
	// While another replica receives the files, it will need the log. That may grow to this size.
	mostLogged = 512 << 20
)

// openFSM opens the files of the last snapshot.
func openFSM(o raftgroup.Opening, log *slog.Logger) (*fsm, error) {
	dir := filepath.Join(o.Dir, "files")
	if err := errors.Join(os.MkdirAll(dir, 0o700), atomicfile.SyncDir(o.Dir)); err != nil {
		return nil, err
	}
	snapshots, err := openSnapshots(filepath.Join(o.Dir, "manifest"), dir, o.Log)
	if err != nil {
		return nil, err
	}
	f := &fsm{
		dir: dir, log: log, snapshots: snapshots, recovering: o.Recovering, due: make(chan uint64, 1), broke: make(chan struct{}),
		damage: cmp.Or(o.Damage, &damage.List{}), heal: newSignal(), compare: newSignal(), comparing: make(chan struct{}, 1),
	}
	snapshots.state = f
	if err := f.load(false); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Restore switches to the files that another replica has sent. The store has written them already.
func (f *fsm) Restore(io.ReadCloser) error {
	err := f.load(true)
	if err != nil {
		f.fail(err)
	}
	return err
}

// load opens the files of the current manifest, and deletes all others. The log creates those again
// that are needed. received is true if another replica has just sent the files.
func (f *fsm) load(received bool) error {
	f.snapshots.freeze(false)
	if err := f.migrate(); err != nil {
		return err
	}
	f.applying.Lock()
	defer f.applying.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.closeLocked(); err != nil {
		return err
	}
	m := f.snapshots.current()
	f.origin, f.reach, f.calls, f.logged, f.entries, f.term = m.GetOrigin(), m.GetReach(), callsOf(m), 0, 0, 0
	if last, err := f.snapshots.log.LastIndex(); f.recovering && (err != nil || f.reach > max(last, m.GetIndex())) {
		return errors.Join(err, errors.New("this node was still receiving its copy when the other voters were lost; "+
			"recover on another node, or restore a snapshot in a new cluster"))
	}
	if err := removeOthers(f.dir, m); err != nil {
		return err
	}
	f.applied.Store(cmp.Or(m.GetApplied(), m.GetIndex()))
	f.checksumBytes = checksumBytes(m)
	h, err := horizonOf(m, f.snapshots.log, received)
	if err != nil {
		return err
	}
	for _, d := range m.GetDatabases() {
		s := f.storedLocked(key{d.GetProviderId(), d.GetName()})
		s.health.suspect.Store(received)
		if err := s.open(f.dir, d); err != nil {
			return err
		}
	}
	f.horizon = h
	f.heal.send()
	f.compare.send()
	return nil
}

// open opens the files of a database. One that is missing is created, and all its blocks are bad.
func (s *stored) open(dir string, d *pb.StoredDatabase) (err error) {
	if staged := d.GetStaged(); staged != nil {
		if s.staged, err = os.OpenFile(filepath.Join(dir, staged.GetName()), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
			return err
		}
		s.stagedSize, s.stagedTerm, s.stagedSums = staged.GetSize(), d.GetStagedTerm(), slices.Clip(staged.GetChecksums())
	}
	content := d.GetContent()
	if content == nil {
		return nil
	}
	path, cause := filepath.Join(dir, content.GetName()), d.GetDamage()
	checksums := decodeChecksums(content.GetChecksums())
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		cause = content.GetName() + ": the file is missing"
	case err != nil:
		return err
	case info.Size() < content.GetSize() || slices.Contains(checksums, pages.Unknown): // a later entry may have cut it
		s.health.suspect.Store(true)
	}
	disk, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	s.base = content.GetName()
	if err := s.file.Attach(disk, content.GetSize(), d.GetTransactions(), checksums); err != nil {
		return err
	}
	if cause != "" {
		s.file.Distrust(cause, d.GetDisputed())
	}
	return nil
}

func removeOthers(dir string, m *pb.DatabaseManifest) error {
	named := map[string]bool{}
	for _, file := range filesOf(m) {
		named[file.GetName()] = true
	}
	all, err := os.ReadDir(dir)
	for _, file := range all {
		if !named[file.Name()] {
			err = errors.Join(err, os.Remove(filepath.Join(dir, file.Name())))
		}
	}
	return err
}

// askForSnapshot asks for a snapshot if one is due. The log keeps the entries since the one before,
// because a replica that misses any of them needs all files again.
func (f *fsm) askForSnapshot() {
	least := min(max(snapshotBytes, 4*f.checksumBytes), mostLogged/4) // each manifest has all checksums
	if f.logged < least || f.logged < mostLogged && f.snapshots.sending() {
		return
	}
	select {
	case f.due <- max(f.entries, snapshotBytes/(entryBlocks*record)):
		f.logged, f.entries = 0, 0
	default: // the last one isn't done yet
	}
}

// checkpoint is a snapshot of this node's own files.
type checkpoint struct {
	fsm      *fsm
	manifest *pb.DatabaseManifest
	files    []*pages.File
	staged   []*os.File
	retired  []*os.File
}

// Snapshot describes the current state. The files keep changing.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.isBroken() {
		return nil, errors.New("the files can't be written")
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	c := &checkpoint{fsm: f, retired: f.retired, manifest: &pb.DatabaseManifest{
		Origin: f.origin, Reach: f.reach, Applied: f.applied.Load(), Calls: f.calls.all(), CallsForgotten: !f.calls.forgotten.IsZero(),
	}}
	f.retired = nil
	if f.recovering { // the log begins anew, and the files have all of the old one
		c.manifest.Reach = 0
	}
	for k, s := range f.stored {
		checksums, now := s.file.Checksums()
		d := &pb.StoredDatabase{ProviderId: k.provider, Name: k.name, Transactions: now.Transactions, StagedTerm: s.stagedTerm}
		if now.Size > 0 {
			d.Content = &pb.StoredFile{Name: s.base, Size: now.Size, Checksums: encodeChecksums(checksums)}
			d.Damage, d.Disputed = s.marks()
			c.files = append(c.files, s.file)
		}
		if s.stagedSize > 0 {
			d.Staged = &pb.StoredFile{Name: filepath.Base(s.staged.Name()), Size: s.stagedSize, Checksums: slices.Clip(s.stagedSums)}
			c.staged = append(c.staged, s.staged)
		}
		if d.GetContent() != nil || d.GetStaged() != nil {
			c.manifest.Databases = append(c.manifest.Databases, d)
		}
	}
	f.checksumBytes = checksumBytes(c.manifest)
	return c, nil
}

// Persist syncs the files, writes the manifest, and deletes the files that only the last one named.
func (c *checkpoint) Persist(to raft.SnapshotSink) error {
	var err error
	for _, file := range c.files {
		err = errors.Join(err, file.CheckPath(), file.Sync())
	}
	for _, file := range c.staged {
		err = errors.Join(err, file.Sync())
	}
	if err = errors.Join(err, atomicfile.SyncDir(c.fsm.dir)); err != nil {
		if !errors.Is(err, os.ErrClosed) { // after a failed sync, the kernel may have dropped the data
			c.fsm.fail(err)
		}
		return err
	}
	if err := to.(*sink).keep(c.manifest); err != nil { //nolint:forcetypeassert // the state comes with its store
		return err
	}
	c.fsm.heal.send() // damage may have begun or ended since the manifest was made
	for _, old := range c.retired {
		if err := errors.Join(old.Close(), os.Remove(old.Name())); err != nil && !errors.Is(err, os.ErrNotExist) {
			c.fsm.log.Warn("could not delete a file of the replicated databases; the next start does", "err", err)
		}
	}
	c.retired = nil
	return nil
}

// Release leaves the files that weren't deleted to the next snapshot.
func (c *checkpoint) Release() {
	c.fsm.mu.Lock()
	defer c.fsm.mu.Unlock()
	c.fsm.retired = append(c.fsm.retired, c.retired...)
}
