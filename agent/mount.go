package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

// mount is how one run of a process uses a [disk].
type mount struct {
	files.Disk

	guests *guests
	of     *instance
	life   context.Context //nolint:containedctx // ends the calls of the guest
	// lost is called if the process must give its data up, and kill if it must not go on at all.
	lost, kill context.CancelCauseFunc
	// whyAlone says why the guest can't share its disk, or is "".
	whyAlone string

	disk  *disk
	seat  int  // no other mount of the disk has this number at the same time
	opens bool // it is the first mount of the disk
	// hasTree says that the volume counts the memory of the guest's file system.
	hasTree bool

	guest *capability.Session // with the instance's grants
	own   *capability.Session // for the tables that the guest doesn't see

	catalog    *volume.Catalog     // may be nil
	forCatalog *capability.Session // like own, but a replaced process can't write
	connected  uint32              // how many connections the catalog has; it closes the last one first

	unwatch func() bool // stops waiting for the end of life
	leaving bool        // guarded like the disk's mounts
	unsaved bool        // close could not store the last changes
}

// open gives the process its data. It retries while the data can't be reached, until ctx ends. The
// fields up to whyAlone must be set.
func (m *mount) open(ctx context.Context) error {
	spec := m.of.rec.Load().GetSpec()
	m.Disk = files.Disk{Path: spec.GetVolume(), Writable: spec.GetWritableFiles(), Explain: m.of.out.remarkOnce}
	for {
		err := m.try(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil && !errors.Is(err, errReopens) && !isHopeless(err) {
			m.Explain("the process waits for its data: %s", err)
		}
		if isHopeless(err) || !retry.Pause(ctx, diskEvery/4) {
			return rpc.Errorf(rpc.InvalidRequest, "open the data of the process: %v", err)
		}
	}
}

func isHopeless(err error) bool { return capability.FromError(err).Status == capability.InvalidRequest }

var errReopens = errors.New("the other copies have to give it up first")

// try takes a seat at the disk, and leaves it again if that fails.
func (m *mount) try(ctx context.Context) error {
	m.own = m.guests.newDiskSession(m.of, 0)
	hasData, err := m.hasData(ctx)
	if err == nil {
		err = m.takeSeat(ctx, hasData)
	}
	if err != nil {
		m.own.Close()
		return err
	}
	d := m.disk
	m.unwatch = context.AfterFunc(m.life, d.abandonIfKilled)
	m.guest, m.forCatalog = m.guests.openSessionFor(m.of, uint32(d.writer)), m.guests.newDiskSession(m.of, d.writer)
	switch {
	case !m.opens:
		err = m.join(ctx)
	case hasData:
		err = m.openDisk(ctx)
	}
	if err != nil {
		m.close()
		return err
	}
	if m.whyAlone == "" {
		m.Shared = d.files
	}
	if m.Path != "" {
		m.Volume = d.volume
		m.noteSize()
	}
	return nil
}

// takeSeat finds the open disk of the process, or else creates one.
func (m *mount) takeSeat(ctx context.Context, hasData bool) error {
	spec := m.of.rec.Load().GetSpec()
	writes := hasData && (fact.UsesDisk(spec) || fact.PausesProcess(spec))
	for {
		wait, err := m.tryTakeSeat(writes, writes && fact.UsesDisk(spec))
		if wait == nil {
			return err
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// tryTakeSeat returns a channel if the disk is just being opened or closed. A disk that isn't
// listed takes the data from one that is, as on any other node.
func (m *mount) tryTakeSeat(writes, listed bool) (wait <-chan struct{}, _ error) {
	all, spec := &m.guests.disks, m.of.rec.Load().GetSpec()
	all.mu.Lock()
	defer all.mu.Unlock()
	d := all.open[fact.DataName(spec)]
	switch m.opens = d == nil || !listed; {
	case m.opens:
		d = m.guests.newDisk(m.of, writes)
		d.alone = m.whyAlone
	case d.ending:
		return d.closed, nil
	case !wake.Closed(d.opened):
		return d.opened, nil
	case m.Path != "" && d.volume == nil:
		return nil, errors.New("an earlier version, which has no volume, still runs")
	case d.alone+m.whyAlone != "" && fact.SharesDisk(spec):
		return nil, capability.Errorf(capability.InvalidRequest, "%s", cmp.Or(m.whyAlone, d.alone))
	case d.alone+m.whyAlone != "":
		return nil, fmt.Errorf("another program has it open, and %s", cmp.Or(m.whyAlone, d.alone))
	}
	if listed {
		if all.open == nil {
			all.open = map[string]*disk{}
		}
		all.open[d.name] = d
	}
	m.disk, m.seat, m.leaving = d, slices.Index(append(d.mounts, nil), nil), false
	if m.seat == len(d.mounts) {
		d.mounts = append(d.mounts, nil)
	}
	d.mounts[m.seat] = m
	return nil, nil
}

// openDisk takes the data from any earlier writer.
func (m *mount) openDisk(ctx context.Context) error {
	d := m.disk
	if d.writer != 0 {
		if err := d.writer.Take(ctx, tables(m.own, checking)); err != nil {
			return err
		}
	}
	catalog, err := m.openCatalog(nil)
	if err == nil && m.Path != "" {
		err = d.openVolume(m, catalog)
	}
	if err != nil {
		return err
	}
	m.catalog, m.Databases, m.hasTree = catalog, catalog, m.Path != ""
	d.run()
	m.tidy(ctx)
	d.all.mu.Lock()
	defer d.all.mu.Unlock()
	if !catalog.IsSettled() {
		d.alone = cmp.Or(d.alone, "the renaming of a database isn't complete yet; restart the app once its log shows no such error")
	}
	close(d.opened)
	return nil
}

// hasData reports whether the process has a volume or SQLite files.
func (m *mount) hasData(ctx context.Context) (bool, error) {
	rec := m.of.rec.Load()
	if m.Path == "" && !fact.UsesSQL(rec.GetSpec()) && !fact.UsesSQL(&pb.InstanceSpec{Grants: rec.GetGrants()}) {
		return false, nil
	}
	switch dialect, err := m.own.CheckDatabase(ctx, capability.TypeSQL, ""); {
	case err != nil:
		return false, err
	case dialect != capability.SQLite && m.Path == "":
		return false, nil
	case dialect != capability.SQLite:
		return false, capability.Errorf(capability.InvalidRequest,
			"a volume needs the provider sql with its default backend; with another one, set `volume: none`")
	}
	return true, nil
}

// join uses a disk that is open. Its guests may be suspended, and not know yet that it was taken.
func (m *mount) join(ctx context.Context) error {
	d := m.disk
	switch err := d.check(ctx, tables(m.own, checking)); {
	case yieldsVolume(err):
		for _, other := range d.end() {
			if other != m {
				other.lost(err)
			}
		}
		return errReopens
	case err != nil:
		return err
	}
	catalog, err := m.openCatalog(d.volume)
	if err != nil {
		return err
	}
	if m.Path != "" {
		if err := d.volume.AddTree(); err != nil {
			return err
		}
		m.hasTree = true
	}
	if spec := m.of.rec.Load().GetSpec(); m.Path != "" && fact.Lasts(spec) {
		d.volume.SetQuota(int64(spec.GetVolumeBytes()))
	}
	m.catalog, m.Databases = catalog, catalog
	m.tidy(ctx)
	return nil
}

func (m *mount) openCatalog(shared *volume.Volume) (*volume.Catalog, error) {
	caller := m.own.Caller()
	cfg := volume.CatalogConfig{
		App: caller.Database(), OwnFile: m.of.rec.Load().GetSpec().GetDatabaseFile(), Shared: m.sharesDatabase, Connect: m.connect,
		Volume: shared, Guest: m.guest, Explain: m.Explain,
	}
	switch {
	case m.seat > 0: // each has temporary databases of its own
		cfg.Process = fmt.Sprint(caller.Name, " ", m.seat)
	case m.disk.writer != 0:
		cfg.Process = caller.Name
	}
	return volume.OpenCatalog(m.life, cfg)
}

// sharesDatabase reports whether components without files write to the app's own database.
func (m *mount) sharesDatabase(ctx context.Context) (bool, error) {
	app := m.of.rec.Load().GetSpec().GetApp()
	if app == "" || m.guests.specsOf == nil {
		return false, nil
	}
	all, err := m.guests.specsOf(ctx, app)
	return slices.ContainsFunc(all, fact.WritesDatabaseByName), err
}

// connect implements [volume.Connect]. The guest's own grants decide whether it may read a file of
// SQLite, and whether it may add or remove one.
func (m *mount) connect(database string) (volume.Run, func()) {
	number := cataloging - m.connected
	m.connected++
	done := func() {
		m.guest.Disconnect(number)
		m.forCatalog.Disconnect(number)
		m.connected--
	}
	if caller := m.own.Caller(); database != capability.CatalogOf(caller.Database()) {
		return runOn(m.guest, number, database), done
	}
	return func(ctx context.Context, st capability.Statement) (capability.Result, error) {
		g := m.guest.GrantOf(capability.TypeSQL)
		st.ReadOnly = g.GetCapabilityId() != capability.TypeSQL || !slices.Contains(g.GetPermissions(), capability.SQLWrite)
		st.ReadOnly = st.ReadOnly && !st.OfNode // the node records that a reader uses a file
		return runOn(m.forCatalog, number, database)(ctx, st)
	}, done
}

// tidy only logs a failure. The catalog tries again when it needs to.
func (m *mount) tidy(ctx context.Context) {
	if m.catalog == nil {
		return
	}
	if err := m.catalog.Tidy(ctx); err != nil {
		m.Explain("can't clean up the databases of renamed and removed files yet: %s", err)
	}
}

// putBehind makes the guest's calls wait at a gate, and the gate wait for what any guest has
// changed. The volume goes on storing while the gate is closed, because its database refuses a
// replaced writer.
func (m *mount) putBehind(gate *capability.Gate) {
	m.guest.Gate, m.forCatalog.Gate = gate, gate
	if v := m.disk.volume; v != nil {
		gate.Changes = v
	}
	if commits := m.disk.commits; commits != nil {
		gate.Commits, m.guest.CommitsEarly = commits, fact.CommitsEarly(m.of.rec.Load().GetSpec())
	}
}

func (m *mount) noteSize() {
	if v := m.disk.volume; v != nil && m.Path != "" {
		m.of.volumeBytes.Store(new(v.Used()))
	}
}

// isLast reports whether all other mounts of the disk have left, or are leaving. No further one
// joins then.
func (m *mount) isLast() bool {
	d := m.disk
	d.all.mu.Lock()
	m.leaving = true
	d.all.mu.Unlock()
	return d.endsUnless(func(other *mount) bool { return !other.leaving })
}

// close stores what the guest has written, also if it has crashed.
func (m *mount) close() {
	d, last := m.disk, m.isLast()
	m.guests.closeSession(m.of, m.guest)
	if m.Volume != nil {
		if err := m.flush(); err != nil {
			m.unsaved = true
			m.of.out.remark("the last changes of the volume, which the process had not synced, may be lost: %s", err)
		}
	}
	if d.writer == 0 || !last || m.seat > 0 { // the next first mount does that for its own seat
		tidying, cancel := context.WithTimeout(context.Background(), volume.StoreWithin/6)
		defer cancel()
		m.tidy(tidying) // the closed session opens new connections
	}
	switch {
	case m.catalog == nil:
	case m.catalog.IsSettled():
		d.files.Settled(m.catalog)
	case !last: // the next writer of the volume completes that
		d.giveUp(errors.New("another copy has ended while it replaced a database"))
	}
	if m.hasTree {
		d.volume.RemoveTree()
	}
	m.own.Close()
	m.forCatalog.Close()
	m.unwatch()
	m.catalog, m.hasTree = nil, false
	d.all.mu.Lock()
	d.mounts[m.seat] = nil
	last = len(d.mountedLocked()) == 0
	if !wake.Closed(d.opened) {
		close(d.opened)
	}
	d.all.mu.Unlock()
	if last {
		d.close()
	} else {
		d.abandonIfKilled()
	}
}

// flush stores the volume, unless its files may tell of a lost commit.
func (m *mount) flush() error {
	if err := m.awaitCommits(); err != nil {
		return err
	}
	return m.disk.volume.Flush(context.Background(), tables(m.own, checking))
}
