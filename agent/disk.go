package agent

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// diskEvery is how often a node checks that it still has a volume.
const diskEvery = time.Second

// disks has the open disks that further runs may mount, by their [fact.DataName].
type disks struct {
	mu   sync.Mutex // guards open, and some fields of each disk
	open map[string]*disk
}

// disk is the data of a process while this node has it open: the number of its writer, its volume
// and its early commits. The copies of a process, its next version and its cron jobs each have a
// [mount] of one disk. The first mount opens it, and the last one closes it.
type disk struct {
	all     *disks
	name    string
	session *capability.Session // for the volume's tables and blobs
	writer  volume.Writer       // 0 unless the process writes alone
	volume  *volume.Volume      // may be nil
	commits earlyCommits        // nil without a writer
	files   *files.Shared

	life    context.Context //nolint:containedctx // ends when all its guests are killed
	endLife context.CancelFunc
	stop    context.CancelFunc
	parts   sync.WaitGroup

	opened chan struct{} // closed when the fields above are final
	closed chan struct{}

	// The lock of all guards these fields.
	mounts []*mount // by their seats; nil for a free seat
	alone  string   // why it has only one mount, or ""
	ending bool     // it gets no further mount
}

// The connections of a disk and its mounts. Guests count theirs from 1.
const (
	reading = math.MaxUint32 - iota
	writing
	checking
	resuming
	collecting
	settingUp
	loading // the first of several
	// cataloging is the first of those that the catalog uses at once.
	cataloging = loading - loaders
)

// loaders is how many parts of files a process fetches at once.
const loaders = 8

// newDisk returns a disk that its first mount has yet to open.
func (g *guests) newDisk(i *instance, writes bool) *disk {
	spec := i.rec.Load().GetSpec()
	d := &disk{
		all: &g.disks, name: fact.DataName(spec), session: g.newDiskSession(i, 0), files: files.NewShared(), stop: func() {},
		opened: make(chan struct{}), closed: make(chan struct{}),
	}
	d.life, d.endLife = context.WithCancel(context.WithoutCancel(i.ctx))
	if writes {
		d.writer, d.commits = volume.NewWriter(), d.newEarlyCommits()
	}
	return d
}

// newDiskSession returns a session for the tables that the guest of an instance doesn't see.
func (g *guests) newDiskSession(i *instance, writer volume.Writer) *capability.Session {
	caller := capability.CallerOf(i.id, i.rec.Load().GetSpec())
	caller.Writer = uint32(writer)
	return capability.NewSession(caller, caller.DiskGrants(), g.providers, g.calls.of(i))
}

// openVolume reads the names of the volume, and starts to store its changes.
func (d *disk) openVolume(first *mount, catalog *volume.Catalog) (err error) {
	var forLoads []volume.Run
	for n := range uint32(loaders) {
		forLoads = append(forLoads, tables(d.session, loading-n))
	}
	g := first.guests
	d.volume, err = volume.Open(d.life, volume.Config{
		Read: tables(d.session, reading), Write: d.afterCommits(tables(d.session, writing)), Loaders: forLoads,
		Blobs: d.session.Blobs(capability.TypeBlob), Bucket: capability.VolumeOf(d.name), Writer: d.writer,
		Quota: int64(first.of.rec.Load().GetSpec().GetVolumeBytes()), Explain: d.explain,
		Memory: g.engine.Memory(), App: first.of.owner(), Catalog: catalog, Clock: g.clock,
	})
	return err
}

// tables returns a connection to the database of a process's volume.
func tables(s *capability.Session, number uint32) volume.Run {
	return runOn(s, number, capability.VolumeOf(s.Caller().Name))
}

func runOn(s *capability.Session, number uint32, database string) volume.Run {
	return func(ctx context.Context, st capability.Statement) (capability.Result, error) {
		return s.Run(ctx, capability.Connection{Number: number, CapabilityID: capability.TypeSQL, Database: database}, st)
	}
}

// run starts the work of a disk that has been opened.
func (d *disk) run() {
	work, stop := context.WithCancel(context.WithoutCancel(d.life))
	d.stop = stop
	report := func(err error) {
		if work.Err() == nil {
			d.giveUp(err)
		}
	}
	if d.volume != nil {
		d.parts.Go(func() { report(d.volume.Run(work)) })
		d.parts.Go(func() { d.volume.RunLoaders(work) })
		d.parts.Go(func() { d.volume.Tidy(work, tables(d.session, collecting), history.Kept) })
	}
	if d.writer != 0 {
		d.parts.Go(func() { report(d.watch(work)) })
	}
}

// watch returns why the node must give the data up, or nil when ctx ends.
func (d *disk) watch(ctx context.Context) error {
	for retry.Pause(ctx, diskEvery) {
		for _, m := range d.mounted() {
			m.noteSize()
		}
		if err := d.check(ctx, tables(d.session, checking)); yieldsVolume(err) {
			return err
		}
	}
	return nil
}

// check returns an error unless this node is still the writer of the data, if it ever was.
func (d *disk) check(ctx context.Context, run volume.Run) error {
	if d.writer == 0 {
		return nil
	}
	var batch int64
	if d.volume != nil {
		batch = d.volume.Batch()
	}
	return d.writer.Check(ctx, run, batch)
}

// yieldsVolume reports whether a process has stopped for another writer, which is no failure.
func yieldsVolume(cause error) bool {
	return errors.Is(cause, volume.ErrReserved) || errors.Is(cause, volume.ErrTaken)
}

func (d *disk) mounted() []*mount {
	d.all.mu.Lock()
	defer d.all.mu.Unlock()
	return d.mountedLocked()
}

func (d *disk) mountedLocked() []*mount {
	return slices.DeleteFunc(slices.Clone(d.mounts), func(m *mount) bool { return m == nil })
}

// explain writes to the logs of all that use the disk.
func (d *disk) explain(format string, args ...any) {
	for _, m := range d.mounted() {
		m.Explain(format, args...)
	}
}

// end refuses further mounts, and returns the present ones.
func (d *disk) end() []*mount {
	d.all.mu.Lock()
	defer d.all.mu.Unlock()
	d.ending = true
	return d.mountedLocked()
}

// giveUp asks all guests to stop. Their next runs open the data again.
func (d *disk) giveUp(why error) {
	for _, m := range d.end() {
		m.lost(why)
	}
}

// endsUnless ends a disk unless one of its mounts still needs it, and reports whether it has.
func (d *disk) endsUnless(needs func(*mount) bool) bool {
	d.all.mu.Lock()
	defer d.all.mu.Unlock()
	unneeded := !slices.ContainsFunc(d.mountedLocked(), needs)
	d.ending = d.ending || unneeded
	return unneeded
}

// abandonIfKilled ends the reads and writes of the volume once no guest waits for them.
func (d *disk) abandonIfKilled() {
	if d.endsUnless(func(m *mount) bool { return m.life.Err() == nil }) {
		d.endLife()
	}
}

// close follows the end of the last mount.
func (d *disk) close() {
	_ = d.closeCommits() // the mounts have reported the commits that they have waited for
	d.stop()
	d.parts.Wait()
	if d.writer != 0 {
		ctx, cancel := context.WithTimeout(context.Background(), 2*diskEvery)
		defer cancel()
		_ = d.writer.Leave(ctx, tables(d.session, checking)) // it only shortens the wait of `volume put`
	}
	d.session.Close()
	d.endLife()
	d.all.mu.Lock()
	defer d.all.mu.Unlock()
	if d.all.open[d.name] == d {
		delete(d.all.open, d.name)
	}
	close(d.closed)
}
