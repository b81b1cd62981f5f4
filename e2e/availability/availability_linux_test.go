//go:build all

package availability

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

var alertLimit = flag.Duration("availability.alert", 2*time.Minute, "how long to wait for the alert")

const (
	recoversWithin = 20 * time.Second
	// watchFor is the least time for which the apps must then work. A row also lasts until its alert.
	watchFor = 10 * time.Second
	// slowest is how long a request may take after the recovery.
	slowest = 5 * time.Second
)

var (
	apps   = []string{"go", "node", "wasi", "worker", "object"}
	sample = []string{"hanging-disk/everything", "broken-link/app-host"}
)

// Only the sample runs, unless -run has a slash: Lasts/ selects all rows, and Lasts/kill/app-host
// selects one.
func TestAppsAnswerWhileAFaultLasts(t *testing.T) {
	product, err := rig.BuildClient(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	all := strings.Contains(flag.Lookup("test.run").Value.String(), "/")
	for _, name := range slices.Sorted(maps.Keys(Faults)) {
		for _, role := range Roles {
			if row := name + "/" + role.Name; all || slices.Contains(sample, row) {
				t.Run(row, func(t *testing.T) {
					t.Parallel()
					newRow(t, product, role, time.Second).run(Faults[name])
				})
			}
		}
	}
}

// row holds what visitors, a load balancer and a receiver of alerts see of one fault.
type row struct {
	*Site

	t        *testing.T
	visitors []*Visitors
	began    time.Time // of the fault

	mu     sync.Mutex // guards what follows
	probes map[*rig.Node][]Visit
	alerts []string
}

func newRow(t *testing.T, product rig.Product, role Role, every time.Duration) *row {
	t.Helper()
	if strings.Contains(t.Name(), "clock") {
		if err := rig.CanStepClocks(t); err != nil {
			t.Skip(err)
		}
	}
	// The hosts aren't rented ones, whose packets are seconds late on a busy machine.
	network, err := rig.NewNetwork(t, 3)
	if err != nil {
		t.Skip(err)
	}
	site, err := NewSite(t, product.WithJavaScript(t), network, role, apps...)
	if err != nil {
		t.Skip(err)
	}
	r := &row{Site: site, t: t, probes: map[*rig.Node][]Visit{}}
	listener, err := r.Network.Client(rig.Weather{}).Listen()
	if err != nil {
		t.Fatal(err)
	}
	receiver := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(r.receive)}}
	receiver.Start()
	t.Cleanup(receiver.Close)
	r.Victim.JSON(new(any), "alert", "add", receiver.URL)
	for _, n := range r.Nodes() {
		for _, app := range apps {
			r.visitors = append(r.visitors, r.Visit(app, n, every))
		}
	}
	return r
}

func (r *row) run(f Fault) {
	r.watchUntil(time.Now().Add(2 * time.Second))
	r.began = time.Now()
	r.t.Logf("n1 gets the fault at %s", r.began.Format(time.StampMilli))
	f.Apply(r.Site)
	r.watchUntil(r.began.Add(recoversWithin + watchFor))
	for !r.alerted(f.Alert) {
		if time.Since(r.began) > *alertLimit {
			r.t.Errorf("no alert matches %q", f.Alert)
			break
		}
		r.watchUntil(time.Now().Add(time.Second))
	}
	for _, v := range r.visitors {
		v.stop()
		if v.Via == r.Victim && f.Victim == Withdraws {
			v.abandon() // no verdict depends on the requests that the victim holds
		}
	}
	r.check(r.Victim, f.Victim)
	r.check(r.Peer, f.Peer)
	r.check(r.Get("n3"), Serves)
	r.verify()
}

// verify reads all acknowledged items, and explains a row that has failed.
func (r *row) verify() {
	third := r.Get("n3")
	var readers sync.WaitGroup
	for _, v := range r.visitors {
		readers.Go(func() {
			if err := v.Verify(third); err != nil {
				r.t.Error(err)
			}
		})
	}
	readers.Wait()
	if r.t.Failed() {
		r.explain(third)
	}
}

// watchUntil asks each node for /readyz once a second. It logs pauses of the test's own process,
// because they stop all simulated disks and links, which no cluster can hide.
func (r *row) watchUntil(end time.Time) {
	var probes sync.WaitGroup
	defer probes.Wait()
	last := time.Now()
	for tick := time.Tick(time.Second); time.Now().Before(end); <-tick {
		if late := time.Since(last) - time.Second; late > time.Second {
			r.t.Logf("the test itself has stood still for %.0f s, until %s", late.Seconds(), time.Now().Format(time.TimeOnly))
		}
		last = time.Now()
		for _, n := range r.Nodes() {
			probes.Go(func() {
				probe := request(r.t.Context(), n, http.MethodGet, n.PlainHTTP()+"/readyz", slowest)
				r.mu.Lock()
				defer r.mu.Unlock()
				r.probes[n] = append(r.probes[n], probe)
			})
		}
	}
}

func (r *row) receive(_ http.ResponseWriter, req *http.Request) {
	var message struct {
		Node  string
		Began []struct{ Level, Text string }
	}
	if err := json.NewDecoder(req.Body).Decode(&message); err != nil {
		r.t.Logf("read an alert: %v", err) // the fault may have struck its sender
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range message.Began {
		r.t.Logf("alert from %s at %s: %s: %s", message.Node, time.Now().Format(time.TimeOnly), p.Level, p.Text)
		r.alerts = append(r.alerts, p.Text)
	}
}

func (r *row) alerted(patterns []string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(patterns) == 0 || slices.ContainsFunc(r.alerts, func(text string) bool {
		return !slices.ContainsFunc(patterns, func(p string) bool { return !regexp.MustCompile(p).MatchString(text) })
	})
}

// check compares what a host did after the time for the recovery with its duty.
func (r *row) check(n *rig.Node, duty Duty) {
	var failing, gaps []string
	for _, v := range r.visitors {
		if v.Via != n {
			continue
		}
		visits := v.Stop()
		gap := LongestGap(visits, r.began)
		gaps = append(gaps, fmt.Sprintf("%s %.1f s", v.App, gap.Seconds()))
		if _, bad := r.countLate(visits); bad > 0 || gap > recoversWithin {
			failing = append(failing, v.App)
		}
	}
	ready, unready := r.countLate(r.probes[n])
	switch {
	case duty == Withdraws:
		if ready > 0 {
			r.t.Errorf("%s must withdraw, but its /readyz succeeded %d of %d times", n.Name, ready, ready+unready)
		}
	case len(failing) > 0:
		if duty == Serves || ready > 0 {
			r.t.Errorf("%v fail through %s, whose /readyz succeeded %d of %d times", failing, n.Name, ready, ready+unready)
		}
	case unready > 0:
		r.t.Errorf("%s serves all apps, but its /readyz failed %d of %d times", n.Name, unready, ready+unready)
	default:
		r.t.Logf("longest gaps through %s: %s", n.Name, strings.Join(gaps, ", "))
	}
}

// countLate counts the requests that were sent after the time for the recovery.
func (r *row) countLate(visits []Visit) (good, bad int) {
	for _, v := range visits {
		switch {
		case v.Sent.Sub(r.began) < recoversWithin:
		case v.Failed() || v.Ended.Sub(v.Sent) > slowest:
			bad++
		default:
			good++
		}
	}
	return good, bad
}

// explain keeps the course of all requests, and the nodes' state, logs and goroutines.
func (r *row) explain(healthy *rig.Node) {
	for _, n := range r.Nodes() {
		r.t.Logf("/readyz of %s:%s", n.Name, r.timeline(r.probes[n]))
	}
	var course strings.Builder
	for _, v := range r.visitors {
		fmt.Fprintf(&course, "%s:%s\n", v, r.timeline(v.Stop()))
	}
	dir, err := os.MkdirTemp("", "wasmatrix-availability-") // it outlasts the test
	if err != nil {
		r.t.Fatal(err)
	}
	keep := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			r.t.Error(err)
		}
	}
	keep("requests.txt", fmt.Sprintf("the fault began at %s\n%s", r.began.Format(time.StampMilli), &course))
	for _, command := range [][]string{{"status"}, {"ps"}, {"events"}, {"operator", "raft", "ls"}} {
		result := healthy.CLI(command...)
		keep(strings.Join(command, "-")+".json", result.Stdout+result.Stderr)
	}
	for _, n := range r.Nodes() {
		if err := n.CLI("operator", "debug", "--duration", "0s", "--file", filepath.Join(dir, n.Name+".tgz")).Err(); err != nil {
			r.t.Logf("get the goroutines of %s: %v", n.Name, err)
		}
		keep(n.Name+".log", n.Log())
	}
	r.OmitLogs()
	r.t.Logf("the course of the requests, the state of the cluster, and the nodes' logs and goroutines are in %s", dir)
}

// timeline returns a line for each change of the outcome, with the seconds since the fault.
func (r *row) timeline(visits []Visit) string {
	var lines strings.Builder
	last := map[string]string{}
	for _, v := range slices.SortedFunc(slices.Values(visits), func(a, b Visit) int { return a.Sent.Compare(b.Sent) }) {
		took := v.Ended.Sub(v.Sent)
		if outcome := fmt.Sprint(v.Status, took > slowest); outcome != last[v.Method] {
			last[v.Method] = outcome
			fmt.Fprintf(&lines, "\n%5.1f s: %-4s %3d after %.1f s %.300s",
				v.Sent.Sub(r.began).Seconds(), v.Method, v.Status, took.Seconds(), v.Text)
		}
	}
	return lines.String()
}
