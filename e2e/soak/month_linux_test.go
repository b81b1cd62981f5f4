//go:build all

package soak

import (
	"context"
	"flag"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

var (
	length     = flag.Duration("soak.time", 0, "length of the soak, with a minute for each day (0: skip it)")
	mostMemory = flag.Float64("soak.memory", 800, "the most PSS of a node and its compilers, in MiB (0: no limit)")
)

const (
	// dayLasts is calendar.Day of the nodes.
	dayLasts = time.Minute
	// deploysInMonth are spread over 30 days.
	deploysInMonth = 100
	// judgedFrom is the day by which the histories, the releases and the caches on disk are full.
	judgedFrom = 13
	// leastJudged is how many days it takes to tell growth from noise.
	leastJudged = 9
)

// month is a run of the soak.
type month struct {
	t       *testing.T
	cluster *rig.Cluster
	web     *balancer
	meter   *meter
	apps    []*app // the process is the first
	results string // a directory
	backup  struct{ URL, Key string }
	deploys int
}

func TestMonthOnRentedHosts(t *testing.T) {
	if *length == 0 {
		t.Skip("needs -soak.time")
	}
	m := start(t, "soak", rig.BuildWithShortDays)
	for _, name := range []string{"process", "express", "worker", "objects"} {
		m.install(name, name)
	}
	m.waitReady()
	m.fillCallTables(m.apps[2])
	m.do(&m.backup, "backup", "start", m.backup.URL)
	m.leaveOrphan()
	m.forbidAlerts()
	m.meter = newMeter(t, m.cluster.Nodes(), m.web)
	days := max(1, int(*length/dayLasts))
	stopMeasuring := inBackground(t, m.meter.run)
	defer stopMeasuring()
	for day := range days {
		m.day(day)
		m.night(day)
		m.meter.plot(filepath.Join(m.results, "gauges.svg"))
		t.Logf("day %d: %d deploys, %d requests; %s", day+1, m.deploys, m.web.requests.Load(), m.meter)
	}
	m.saveProfiles("last")
	m.meter.judge(days >= judgedFrom+leastJudged)

	// Nodes must also start with a month's data.
	m.whileClientsWork(m.restartInTurn)
	m.audit(days)
	m.do(nil, "operator", "verify")
	m.do(nil, "backup", "verify", "--backup-key", m.backup.Key, m.backup.URL)
	m.wantNoProblems(days)
	m.do(nil, "alert", "test") // the receiver would still have heard
	m.meter.wantMemoryBelow(*mostMemory)
}

// start forms an empty cluster. results names a directory in bin.
func start(t *testing.T, results string, build func(dir string) (rig.Product, error)) *month {
	t.Helper()
	root, err := rig.Root()
	must(t, err)
	m := &month{t: t, results: filepath.Join(root, "bin", results)}
	must(t, os.RemoveAll(m.results))
	must(t, os.MkdirAll(m.results, 0o700))
	t.Logf("the plot, the nodes' logs and their profiles go to %s", m.results)
	m.backup.URL = "file://" + t.TempDir()

	product, err := build(t.TempDir())
	must(t, err)
	m.cluster, _, err = product.FormRented(t, 3)
	must(t, err)
	t.Cleanup(func() {
		for _, n := range m.cluster.Nodes() {
			must(t, os.WriteFile(filepath.Join(m.results, n.Name+".log"), []byte(n.Log()), 0o600))
		}
	})
	m.web = newBalancer(t, m.cluster.Nodes())
	return m
}

// fillCallTables makes as many writes of keys and of rows as voters remember for retries. The
// clients would take the whole month to fill those tables, which would look like a leak.
func (m *month) fillCallTables(worker *app) {
	const remembered, writers, perRequest = 1 << 16, 64, 16
	began := time.Now()
	var writing sync.WaitGroup
	for range writers {
		writing.Go(func() {
			for range remembered / writers / perRequest {
				worker.want(anyNode(), http.MethodPost, "/writes", strconv.Itoa(perRequest), "")
			}
		})
	}
	writing.Wait()
	m.t.Logf("the tables of calls are full after %s", time.Since(began).Round(time.Second))
}

// day does the operator's work beside the clients. A day that has taken too long shortens the next.
func (m *month) day(day int) {
	m.whileClientsWork(func() {
		if day == 2 || day == 7 {
			m.restartInTurn()
		}
		for m.deploys < (day+1)*deploysInMonth/30 {
			m.meter.waitFor(30 * float64(m.deploys) / deploysInMonth)
			next := m.apps[0] // every other time, because it has the largest module
			if m.deploys%2 == 1 {
				next = m.apps[1+m.deploys/2%(len(m.apps)-1)]
			}
			m.deploy(next)
			m.deploys++
		}
		m.meter.waitFor(float64(day + 1))
	})
}

func (m *month) night(day int) {
	if day%3 == 1 {
		turn := day / 3
		m.undoAccident(m.apps[turn%len(m.apps)], turn/len(m.apps)%2 == 1)
	}
	m.wantNoProblems(day + 1)
	m.audit(day)
	if m.t.Failed() {
		m.saveWarnings(day)
	}
	if day+1 == judgedFrom {
		m.wantOrphan(false)
		m.saveProfiles("first")
		m.meter.beginJudging()
	}
}

func (m *month) whileClientsWork(operate func()) {
	var all []func(context.Context)
	for _, a := range m.apps {
		all = append(all, a.clients()...)
	}
	defer inBackground(m.t, all...)()
	operate()
}

// audit reads everything that the clerks have stored, through each node.
func (m *month) audit(day int) {
	var auditors sync.WaitGroup
	defer auditors.Wait()
	for _, a := range m.apps {
		auditors.Go(func() {
			for _, clerk := range a.clerks {
				for _, v := range clerk.Audit(m.t.Context(), day, time.Minute, newRandom()) {
					m.t.Errorf("%s: %s: %s", a.name, v.Problem, v.Details)
				}
			}
		})
	}
}

// inBackground starts functions, and returns one that cancels them and waits for them.
func inBackground(t *testing.T, all ...func(context.Context)) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for _, run := range all {
		running.Go(func() { run(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func newRandom() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), 0)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
