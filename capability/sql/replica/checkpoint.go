package replica

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability/sql/pages"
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
	}
	if err := f.load(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Restore switches to the files that another replica has sent. The store has written them already.
func (f *fsm) Restore(io.ReadCloser) error {
	err := f.load()
	if err != nil {
		f.fail(err)
	}
	return err
}

// load opens the files of the current manifest, and deletes all others. The log creates those again
// that are needed.
func (f *fsm) load() error {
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
	for _, d := range m.GetDatabases() {
		if err := f.storedLocked(key{d.GetProviderId(), d.GetName()}).open(f.dir, d); err != nil {
			return fmt.Errorf("%w; if other voters have the databases, move %s away, and this node gets a new copy",
				err, filepath.Dir(filepath.Dir(f.dir)))
		}
	}
	return nil
}

func (s *stored) open(dir string, d *pb.StoredDatabase) (err error) {
	if staged := d.GetStaged(); staged != nil {
		if s.staged, err = os.OpenFile(filepath.Join(dir, staged.GetName()), os.O_RDWR, 0); err != nil {
			return err
		}
		s.stagedSize, s.stagedTerm = staged.GetSize(), d.GetStagedTerm()
	}
	content := d.GetContent()
	if content == nil {
		return nil
	}
	if s.disk, err = os.OpenFile(filepath.Join(dir, content.GetName()), os.O_RDWR, 0); err != nil {
		return err
	}
	return s.file.Attach(s.disk, pages.State{Size: content.GetSize(), Transactions: d.GetTransactions()})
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
	if f.logged < snapshotBytes || f.logged < mostLogged && f.snapshots.sending() {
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
	files    []*os.File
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
		Origin: f.origin, Reach: f.reach, Calls: f.calls.all(), CallsForgotten: !f.calls.forgotten.IsZero(),
	}}
	f.retired = nil
	if f.recovering { // the log begins anew, and the files have all of the old one
		c.manifest.Reach = 0
	}
	for k, s := range f.stored {
		now := s.file.State()
		d := &pb.StoredDatabase{
			ProviderId: k.provider, Name: k.name, Transactions: now.Transactions, StagedTerm: s.stagedTerm,
			Content: c.add(s.disk, now.Size), Staged: c.add(s.staged, s.stagedSize),
		}
		if d.GetContent() != nil || d.GetStaged() != nil {
			c.manifest.Databases = append(c.manifest.Databases, d)
		}
	}
	return c, nil
}

func (c *checkpoint) add(file *os.File, size int64) *pb.StoredFile {
	if size == 0 {
		return nil
	}
	c.files = append(c.files, file)
	return &pb.StoredFile{Name: filepath.Base(file.Name()), Size: size}
}

// Persist syncs the files, writes the manifest, and deletes the files that only the last one named.
func (c *checkpoint) Persist(to raft.SnapshotSink) error {
	err := atomicfile.SyncDir(c.fsm.dir)
	for _, file := range c.files {
		err = errors.Join(err, file.Sync())
	}
	if err != nil {
		if !errors.Is(err, os.ErrClosed) { // after a failed sync, the kernel may have dropped the data
			c.fsm.fail(err)
		}
		return err
	}
	if err := to.(*sink).keep(c.manifest); err != nil { //nolint:forcetypeassert // the state comes with its store
		return err
	}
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
