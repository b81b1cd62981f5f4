package jstest

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"testing"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	"github.com/wasmatrix/wasmatrix/store/sql/memory"
)

// RunProcess runs a script as the process of a new app, until it exits or ctx ends. It also returns
// its output.
func (p *Providers) RunProcess(ctx context.Context, t testing.TB, app App) (runtime.Exit, string) {
	t.Helper()
	own := *p
	own.Caller.App, own.Caller.Process = uuid.NewString()[:8], true
	app.Settings.Process, app.Settings.Node, app.Settings.NodeTimers = true, true, true
	var output bytes.Buffer
	s := app.Spec
	s.MemoryLimit, s.Scratch, s.Stdout, s.Stderr = cmp.Or(s.MemoryLimit, 256<<20), 256<<20, &output, &output
	s.Session = own.Session()
	defer s.Session.Close()
	s.Process = cmp.Or(s.Process, &runtime.Process{Guest: live.New()})
	s.Session.Gate = s.Process.Gate
	s.Process.Memory = memory.NewSession(own.Caller, p.engines, t.TempDir(), 64<<20, nil)
	defer s.Process.Memory.Close()
	defer s.Process.Close()
	if p.engines[capability.TypeSQL] != nil {
		s.Process.Disk.Databases = own.catalog(t, s.Session)
		s.Process.Disk.Explain = t.Logf
	}
	module := Compile(t, app)
	engine, _ := Engine() // Compile has checked it
	guest, err := engine.Instantiate(t.Context(), module, s)
	must(t, err)
	return guest.Run(ctx), output.String()
}

func (p *Providers) catalog(t testing.TB, guest *capability.Session) *volume.Catalog {
	t.Helper()
	session := capability.NewSession(p.Caller, p.Caller.DiskGrants(), p.engines, p.engines)
	t.Cleanup(session.Close)
	var last uint32
	connect := func(database string) (volume.Run, func()) {
		last++
		c, s := capability.Connection{Number: math.MaxUint32 - last, CapabilityID: capability.TypeSQL, Database: database}, guest
		if database == capability.CatalogOf(p.Caller.App) {
			s = session
		}
		return func(ctx context.Context, st capability.Statement) (capability.Result, error) {
				return s.Run(ctx, c, st)
			},
			func() { s.Disconnect(c.Number) }
	}
	catalog, err := volume.OpenCatalog(t.Context(),
		volume.CatalogConfig{App: p.Caller.App, Connect: connect, Guest: guest, Explain: t.Logf})
	must(t, err)
	return catalog
}
