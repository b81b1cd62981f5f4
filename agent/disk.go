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
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// diskEvery is how often a process checks that it still has its volume.
const diskEvery = time.Second

// disk is what one run of a process stores: its volume and its SQLite files.
type disk struct {
	files.Disk

	guests *guests
	of     *instance
	guest  *capability.Session // with the instance's grants
	own    *capability.Session // for the tables that the guest doesn't see
	writer volume.Writer       // 0 unless the process writes alone
	volume *volume.Volume      // may be nil

	commits earlyCommits // nil unless the process commits early

	catalog    *volume.Catalog     // may be nil
	forCatalog *capability.Session // like own, but a replaced process can't write
	connected  uint32              // how many connections the catalog has; it closes the last one first

	stop  context.CancelFunc
	parts sync.WaitGroup

	unsaved bool // close could not store the last changes
}

// The connections of a disk. Guests count theirs from 1.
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

// openDisk takes over the data of a process. It retries while the data can't be reached, until ctx
// ends. Calls of the guest end with life. lost is called if the process must give its data up, and
// kill if it must not go on at all.
func (g *guests) openDisk(ctx, life context.Context, i *instance, lost, kill context.CancelCauseFunc) (*disk, error) {
	spec := i.rec.Load().GetSpec()
	d, caller := &disk{guests: g, of: i}, capability.CallerOf(i.id, spec)
	d.Path, d.Writable, d.Explain = spec.GetVolume(), spec.GetWritableFiles(), i.out.remarkOnce
	d.own = capability.NewSession(caller, caller.DiskGrants(), g.providers, g.calls.of(i))
	if dialect, err := d.own.CheckDatabase(ctx, capability.TypeSQL, ""); (fact.WritesAlone(spec) || fact.PausesProcess(spec)) &&
		(err != nil || dialect == capability.SQLite) {
		d.writer = volume.NewWriter()
	}
	if d.writer != 0 && fact.CommitsEarly(spec) {
		d.commits = newEarlyCommits(i.out, kill)
	}
	d.guest = g.openSessionFor(i, uint32(d.writer))
	caller.Writer = uint32(d.writer)
	d.forCatalog = capability.NewSession(caller, caller.DiskGrants(), g.providers, g.calls.of(i))
	work, stop := context.WithCancel(context.WithoutCancel(ctx))
	d.stop = stop
	for err := d.open(ctx, life); err != nil; err = d.open(ctx, life) {
		if ctx.Err() == nil {
			i.out.remarkOnce("the process waits for its data: %s", err)
		}
		hopeless := capability.FromError(err).Status == capability.InvalidRequest
		if hopeless || !retry.Pause(ctx, diskEvery/4) {
			d.close()
			return nil, rpc.Errorf(rpc.InvalidRequest, "open the data of the process: %v", err)
		}
	}
	report := func(err error) {
		if work.Err() == nil { // a command may close its disk, and open it again
			lost(err)
		}
	}
	if d.volume != nil {
		d.Volume = d.volume
		i.volumeBytes.Store(new(d.volume.Used()))
		d.parts.Go(func() { report(d.volume.Run(work)) })
		d.parts.Go(func() { d.volume.RunLoaders(work) })
		d.parts.Go(func() { d.volume.Tidy(work, d.tables(collecting), history.Kept) })
	}
	if d.writer != 0 {
		d.parts.Go(func() { report(d.watch(work)) })
	}
	d.tidy(ctx)
	return d, nil
}

// putBehind makes the guest's calls wait at a gate, and the gate wait for the volume. The volume
// goes on storing while the gate is closed, because its database refuses a replaced writer.
func (d *disk) putBehind(gate *capability.Gate) {
	d.guest.Gate, d.forCatalog.Gate = gate, gate
	if d.volume != nil {
		gate.Changes = d.volume
	}
	if d.commits != nil {
		gate.Commits, d.guest.CommitsEarly = d.commits, true
	}
}

// tidy only logs a failure. The catalog tries again when it needs to.
func (d *disk) tidy(ctx context.Context) {
	if d.catalog == nil {
		return
	}
	if err := d.catalog.Tidy(ctx); err != nil {
		d.Explain("can't clean up the databases of renamed and removed files yet: %s", err)
	}
}

// sharesDatabase reports whether components without files write to the app's own database.
func (d *disk) sharesDatabase(ctx context.Context) (bool, error) {
	app := d.of.rec.Load().GetSpec().GetApp()
	if app == "" || d.guests.specsOf == nil {
		return false, nil
	}
	all, err := d.guests.specsOf(ctx, app)
	return slices.ContainsFunc(all, fact.WritesDatabaseByName), err
}

func (d *disk) open(ctx, life context.Context) (err error) {
	spec, caller := d.of.rec.Load().GetSpec(), d.own.Caller()
	if d.Path == "" && d.guest.GrantOf(capability.TypeSQL).GetCapabilityId() != capability.TypeSQL {
		return nil
	}
	switch dialect, err := d.own.CheckDatabase(ctx, capability.TypeSQL, ""); {
	case err != nil:
		return err
	case dialect != capability.SQLite && d.Path == "" && d.writer == 0:
		return nil
	case dialect != capability.SQLite:
		return capability.Errorf(capability.InvalidRequest,
			"a volume needs the provider sql with its default backend; with another one, set `volume: none`")
	}
	if d.writer != 0 {
		if err := d.writer.Take(ctx, d.tables(checking)); err != nil {
			return err
		}
	}
	cfg := volume.CatalogConfig{
		App: caller.Database(), OwnFile: spec.GetDatabaseFile(), Shared: d.sharesDatabase, Connect: d.connect, Guest: d.guest,
		Explain: d.Explain,
	}
	if d.writer != 0 {
		cfg.Process = caller.Name
	}
	catalog, err := volume.OpenCatalog(life, cfg)
	if err != nil {
		return err
	}
	if d.Path == "" {
		d.catalog, d.Databases = catalog, catalog
		return nil
	}
	var forLoads []volume.Run
	for n := range uint32(loaders) {
		forLoads = append(forLoads, d.tables(loading-n))
	}
	d.volume, err = volume.Open(life, volume.Config{
		Read: d.tables(reading), Write: d.afterCommits(d.tables(writing)), Loaders: forLoads, Blobs: d.own.Blobs(capability.TypeBlob),
		Bucket: capability.VolumeOf(caller.Name), Writer: d.writer, Quota: int64(spec.GetVolumeBytes()), Explain: d.Explain,
		Memory: d.guests.engine.Memory(), App: d.of.owner(), Catalog: catalog, Clock: d.guests.clock,
	})
	if err == nil {
		d.catalog, d.Databases = catalog, catalog
	}
	return err
}

// tables returns a connection to the volume's database.
func (d *disk) tables(number uint32) volume.Run {
	return runOn(d.own, number, capability.VolumeOf(d.own.Caller().Name))
}

// connect implements [volume.Connect]. The guest's own grants decide whether it may read a file of
// SQLite, and whether it may add or remove one.
func (d *disk) connect(database string) (volume.Run, func()) {
	number := cataloging - d.connected
	d.connected++
	done := func() {
		d.guest.Disconnect(number)
		d.forCatalog.Disconnect(number)
		d.connected--
	}
	if caller := d.own.Caller(); database != capability.CatalogOf(caller.Database()) {
		return runOn(d.guest, number, database), done
	}
	return func(ctx context.Context, st capability.Statement) (capability.Result, error) {
		g := d.guest.GrantOf(capability.TypeSQL)
		st.ReadOnly = g.GetCapabilityId() != capability.TypeSQL || !slices.Contains(g.GetPermissions(), capability.SQLWrite)
		st.ReadOnly = st.ReadOnly && !st.OfNode // the node records that a reader uses a file
		return runOn(d.forCatalog, number, database)(ctx, st)
	}, done
}

func runOn(s *capability.Session, number uint32, database string) volume.Run {
	return func(ctx context.Context, st capability.Statement) (capability.Result, error) {
		return s.Run(ctx, capability.Connection{Number: number, CapabilityID: capability.TypeSQL, Database: database}, st)
	}
}

// watch returns why the process must give its data up, or nil when ctx ends.
func (d *disk) watch(ctx context.Context) error {
	for retry.Pause(ctx, diskEvery) {
		if d.volume != nil {
			d.of.volumeBytes.Store(new(d.volume.Used()))
		}
		if err := d.check(ctx, checking); yieldsVolume(err) {
			return err
		}
	}
	return nil
}

// check returns an error unless the process is still the writer of its data, if it ever was.
func (d *disk) check(ctx context.Context, connection uint32) error {
	if d.writer == 0 {
		return nil
	}
	var batch int64
	if d.volume != nil {
		batch = d.volume.Batch()
	}
	return d.writer.Check(ctx, d.tables(connection), batch)
}

// yieldsVolume reports whether a process has stopped for another writer, which is no failure.
func yieldsVolume(cause error) bool {
	return errors.Is(cause, volume.ErrReserved) || errors.Is(cause, volume.ErrTaken)
}

// close stores what the guest has written, also if it has crashed.
func (d *disk) close() {
	d.guests.closeSession(d.of, d.guest)
	defer d.own.Close()
	defer d.forCatalog.Close()
	if d.Volume != nil {
		if err := d.flush(); err != nil {
			d.unsaved = true
			d.of.out.remark("the last changes of the volume, which the process had not synced, may be lost: %s", err)
		}
	}
	if d.writer == 0 { // the next run of a writer does that
		tidying, cancel := context.WithTimeout(context.Background(), volume.StoreWithin/6)
		defer cancel()
		d.tidy(tidying) // the closed session opens new connections
	}
	d.stop()
	d.parts.Wait()
	if d.writer != 0 {
		ctx, cancel := context.WithTimeout(context.Background(), 2*diskEvery)
		defer cancel()
		_ = d.writer.Leave(ctx, d.tables(checking)) // it only shortens the wait of `volume put`
	}
}

// flush stores the volume, unless its files may tell of a lost commit.
func (d *disk) flush() error {
	if err := d.endCommits(); err != nil {
		return err
	}
	return d.volume.Flush(context.Background(), d.tables(checking))
}
