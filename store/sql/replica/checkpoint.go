package replica

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// A snapshot is due when the log has grown by this size. It costs a sync, and no copy. The log
	// holds up to twice as much.
	snapshotBytes = 12 << 20
	// While another replica receives the files, it will need the log. That may grow to this size.
	mostLogged = 512 << 20
	// A snapshot is also due when this many databases have changed, since a restart syncs each again.
	mostTouched = 8192
	// describedBytes is about what a manifest has for a database, without its checksums.
	describedBytes = 100
	// openFiles is how many files of databases a replica keeps open, and how many while it receives
	// them.
	openFiles = 256
)

// openFSM opens the last snapshot.
func openFSM(o raftgroup.Opening, log *slog.Logger) (*fsm, error) {
	dir := filepath.Join(o.Dir, "files")
	if err := errors.Join(os.MkdirAll(dir, 0o700), atomicfile.SyncPath(o.Dir)); err != nil {
		return nil, err
	}
	snapshots, err := openSnapshots(filepath.Join(o.Dir, "manifest"), dir, o.Log)
	if err != nil {
		return nil, err
	}
	f := &fsm{
		dir: dir, log: log, snapshots: snapshots, recovering: o.Recovering, due: make(chan uint64, 1), broke: make(chan struct{}),
		damage: cmp.Or(o.Damage, &damage.List{}), heal: newSignal(), compare: newSignal(), comparing: make(chan struct{}, 1),
		refill: newSignal(),
	}
	f.past = history.Config{
		Dir: filepath.Join(o.Dir, "history"), Room: o.Spare, Unsaved: o.Unsaved, Previews: o.Previews, Clock: o.Clock,
		Holed: f.refill.send, Log: log,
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

// load uses the files of the current manifest, and deletes all others. The log creates those again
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
	f.loadID = rand.Text()
	f.yielded.Store(false)
	m := f.snapshots.current()
	f.files, f.kept, f.touched, f.asked = pages.NewDir(f.dir, openFiles, f.fail), 0, 0, 0
	f.origin, f.reach, f.calls, f.logged, f.entries, f.term = m.GetOrigin(), m.GetReach(), callsOf(m), 0, 0, 0
	if last, err := f.snapshots.log.LastIndex(); f.recovering && (err != nil || f.reach > max(last, m.GetIndex())) {
		return errors.Join(err, errors.New("this node was still receiving its copy when the other voters were lost; "+
			"recover on another node, or restore a snapshot in a new cluster"))
	}
	if err := removeOthers(f.dir, m); err != nil {
		return err
	}
	f.applied.Store(cmp.Or(m.GetApplied(), m.GetIndex()))
	f.openHistory()
	f.manifestBytes = manifestBytes(m)
	h, err := horizonOf(m, f.snapshots.log, received)
	if err != nil {
		return err
	}
	for _, d := range m.GetDatabases() {
		s := f.storedLocked(key{d.GetProviderId(), d.GetName()})
		s.health.suspect.Store(received)
		s.health.unread.Store(true)
		if err := s.attach(f.files, d); err != nil {
			return err
		}
		f.owned.update(s, d.GetOwner())
	}
	f.horizon = h
	f.heal.send()
	f.compare.send()
	f.refill.send()
	return nil
}

// attach makes a database use its files. It opens only one that has another size. One that is
// missing is created, and all its blocks are bad.
func (s *stored) attach(dir *pages.Dir, d *pb.StoredDatabase) error {
	if staged := d.GetStaged(); staged != nil {
		s.staged = dir.Disk(staged.GetName())
		s.stagedSize, s.stagedTerm, s.stagedSums = staged.GetSize(), d.GetStagedTerm(), slices.Clip(staged.GetChecksums())
	}
	content := d.GetContent()
	if content == nil {
		return nil
	}
	disk, cause, size := dir.Disk(content.GetName()), d.GetDamage(), int64(0)
	checksums := decodeChecksums(content.GetChecksums())
	switch info, err := os.Stat(disk.Name()); {
	case errors.Is(err, fs.ErrNotExist):
		cause = content.GetName() + ": the file is missing"
	case err != nil:
		return err
	default:
		size = info.Size()
	}
	if size < content.GetSize() || slices.Contains(checksums, pages.Unknown) { // a later entry may have cut it
		s.health.suspect.Store(true)
	}
	if size != content.GetSize() {
		if err := disk.Truncate(content.GetSize()); err != nil {
			return err
		}
	}
	s.base, s.alarm = content.GetName(), d.Alarm //nolint:protogetter // it may be unknown
	s.file.Attach(disk, content.GetSize(), d.GetTransactions(), checksums)
	s.keep(d, s.file.State())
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

// askForSnapshot asks for a snapshot if one is due. The log keeps the entries since the last one
// that was due by size, because a replica that misses any of them needs all files again.
func (f *fsm) askForSnapshot() {
	large := f.logged >= min(max(snapshotBytes, 4*f.manifestBytes), mostLogged/4) // each manifest has all databases
	if !large && f.touched < mostTouched || f.logged < mostLogged && f.snapshots.sending() {
		return
	}
	keep := f.entries
	if !large {
		keep += f.kept
	}
	select {
	case f.due <- max(keep, snapshotBytes/(entryBlocks*record)):
		if f.touched, f.asked = 0, f.applied.Load(); large {
			f.logged, f.entries, f.kept = 0, 0, f.entries
		}
	default: // the last one isn't done yet
	}
}

func manifestBytes(m *pb.DatabaseManifest) int64 {
	return checksumBytes(m) + describedBytes*int64(len(m.GetDatabases()))
}

// checkpoint is a snapshot of this node's own files.
type checkpoint struct {
	fsm       *fsm
	manifest  *pb.DatabaseManifest
	files     *pages.Dir
	history   *history.Log
	retired   []*pages.Disk
	unsettled []*pages.File // they need retired files
}

// Snapshot describes the current state. The files keep changing.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.isBroken() {
		return nil, errors.New("the files can't be written")
	}
	f.history.Load().Seal(f.applied.Load())
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.yielded.Load() {
		return nil, errYielded
	}
	c := &checkpoint{fsm: f, files: f.files, history: f.history.Load(), retired: f.retired, manifest: &pb.DatabaseManifest{
		Origin: f.origin, Reach: f.reach, Applied: f.applied.Load(), Calls: f.calls.all(), CallsForgotten: !f.calls.forgotten.IsZero(),
	}}
	f.retired = nil
	if f.recovering { // the log begins anew, and the files have all of the old one
		c.manifest.Reach = 0
	}
	c.manifest.Databases = make([]*pb.StoredDatabase, 0, len(f.stored))
	for _, s := range f.stored {
		if s.file.Unsettled() {
			c.unsettled = append(c.unsettled, s.file)
		}
		if d := s.describe(); d != nil {
			c.manifest.Databases = append(c.manifest.Databases, d)
		}
	}
	f.manifestBytes = manifestBytes(c.manifest)
	return c, nil
}

// describe returns a database for a manifest, or nil if it has no content. Manifests share the
// result.
func (s *stored) describe() *pb.StoredDatabase {
	cause, disputed := s.marks()
	if s.described != nil && s.describedAt == s.file.State() && s.stagedSize == 0 && cause == "" {
		return s.described
	}
	checksums, now := s.file.Checksums()
	if s.described = nil; now.Size == 0 && s.stagedSize == 0 {
		return nil
	}
	d := &pb.StoredDatabase{
		ProviderId: s.provider, Name: s.name, Owner: s.owner, Transactions: now.Transactions, StagedTerm: s.stagedTerm,
	}
	if now.Size > 0 {
		d.Content = &pb.StoredFile{Name: s.base, Size: now.Size, Checksums: encodeChecksums(checksums)}
		d.Damage, d.Disputed, d.Alarm = cause, disputed, s.alarm
	}
	if s.stagedSize > 0 {
		d.Staged = &pb.StoredFile{Name: s.staged.Base(), Size: s.stagedSize, Checksums: slices.Clip(s.stagedSums)}
	}
	s.keep(d, now)
	return d
}

// keep remembers a description of the file in a state, unless it says more than that state does.
func (s *stored) keep(d *pb.StoredDatabase, at pages.State) {
	if d.GetStaged() == nil && d.GetDamage() == "" {
		s.described, s.describedAt = d, at
	}
}

// Persist syncs the files that were written, writes the manifest, and deletes the files that only
// the last one named.
func (c *checkpoint) Persist(to raft.SnapshotSink) error {
	var err error
	for _, file := range c.unsettled {
		err = errors.Join(err, file.Settle(c.fsm.pace.resting()))
	}
	if err := errors.Join(err, c.files.Sync(), atomicfile.SyncPath(c.fsm.dir)); err != nil {
		if !errors.Is(err, os.ErrClosed) { // after a failed sync, the kernel may have dropped the data
			c.fsm.fail(err)
		}
		return err
	}
	c.history.Sync()
	if err := to.(*sink).keep(c.manifest); err != nil { //nolint:forcetypeassert // the state comes with its store
		return err
	}
	c.fsm.heal.send() // damage may have begun or ended since the manifest was made
	for _, old := range c.retired {
		if err := old.Remove(); err != nil && !errors.Is(err, os.ErrNotExist) {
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
