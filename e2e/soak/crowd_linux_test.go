//go:build all

package soak

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// This test shows the smallest host of docs/reference/install.md.
//
//test:large
func TestLargeSixteenAppsFitOnRentedHosts(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" || os.Geteuid() != 0 {
		t.Skip("downloads PocketBase and compiles for minutes; run `make large` as root")
	}
	m := start(t, "crowd", rig.Build)
	m.meter = newMeter(t, m.cluster.Nodes(), m.web)
	defer inBackground(t, m.meter.run)()
	defer func() {
		m.meter.plot(filepath.Join(m.results, "gauges.svg"))
		m.meter.wantMemoryBelow(*mostMemory)
	}()

	m.install("pocketbase", "pocketbase")
	for n, from := range []string{"process", "express", "process", "express", "process"} {
		m.install(from, fmt.Sprint(from, n))
	}
	for n := range 10 {
		m.install("worker", fmt.Sprint("worker", n))
	}
	m.deployAllInUse()
	m.waitReady()
	m.wantNoProblems(0)

	lost := m.cluster.Get(m.cluster.Any().Inspect("pocketbase.web").NodeName)
	m.web.without(lost, func() {
		lost.Kill()
		for _, a := range m.apps {
			for via := range m.cluster.Nodes() {
				rig.Wait(t, a.name+" without "+lost.Name, 3*time.Minute, func() error {
					return m.web.call(via, http.MethodGet, "http://"+a.name+".test/page/a", nil, func(io.Reader) error { return nil })
				})
			}
		}
		m.deployAllInUse()
	})
}

// deployAllInUse deploys changed code of each app, while all apps have visitors and store data.
func (m *month) deployAllInUse() {
	var clients []func(context.Context)
	for _, a := range m.apps {
		clients = append(clients, every(time.Second, a.visit), func(ctx context.Context) { a.clerks[0].Work(ctx, newRandom()) })
	}
	stop := inBackground(m.t, clients...)
	defer stop()
	for _, a := range m.apps {
		m.deploy(a)
	}
	stop()
	m.audit(0)
	m.t.Logf("%d requests; %s", m.web.requests.Load(), m.meter)
}
