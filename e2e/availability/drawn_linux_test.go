//go:build all

package availability

import (
	"crypto/rand"
	"flag"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

var (
	drawnCount = flag.Uint64("availability.count", 0, "how many faults to draw")
	drawnSeed  = flag.Uint64("availability.seed", 0, "the seed of the first drawn fault")
)

// sampleSeeds draw slow syncs of the database leader, and a delay of the host that does everything.
var sampleSeeds = []uint64{5, 105}

// Without -availability.count, only the sample runs.
//
//test:nightly
func TestAppsAnswerDuringDrawnFaults(t *testing.T) {
	seeds := sampleSeeds
	if *drawnCount > 0 {
		seeds = nil
		for n := range *drawnCount {
			seeds = append(seeds, *drawnSeed+n)
		}
	}
	product, err := rig.BuildClient(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, seed := range seeds {
		d := Draw(seed)
		t.Run(fmt.Sprint(seed, "-", d.kind.name), func(t *testing.T) {
			t.Parallel()
			t.Logf("%s; to repeat it: make faults FAULTS=1 FAULTS_SEED=%d", d, seed)
			newRow(t, product, d.Role, d.pace()).runDrawn(d)
		})
	}
}

// pace returns the interval of the visitors. The Node.js process commits one write at a time, and
// needs time to spare on slow hosts, or it wouldn't work off the requests of an outage.
func (d Drawn) pace() time.Duration {
	if d.sync+2*d.roundTrip > 80*time.Millisecond {
		return 2 * time.Second
	}
	return time.Second
}

func (r *row) runDrawn(d Drawn) {
	d.PrepareGround(r.Site)
	healthySince := time.Now()
	r.watchUntil(healthySince.Add(5 * time.Second))
	r.began = time.Now()
	end := r.began.Add(d.lasts())
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { r.watchUntil(end) })
	d.Apply(r.Site, end)
	watching.Wait()

	healthy := slices.DeleteFunc(slices.Clone(r.visitors), func(v *Visitors) bool {
		return v.Via == r.Victim || v.Via == r.Peer && d.oneLink && r.hasWithdrawn(r.Peer, end.Add(-watchFor))
	})
	for _, v := range r.visitors {
		v.stop()
		if !slices.Contains(healthy, v) {
			v.abandon()
		}
	}
	var (
		all     []Visit
		longest time.Duration
	)
	for _, v := range healthy {
		all, longest = append(all, v.Stop()...), max(longest, LongestGap(v.Stop(), r.began))
		if late, ok := lateGap(v.Stop(), r.began, end); ok {
			r.t.Errorf("%s: %s", v, late)
		}
	}
	aside := r.everSetAside()
	r.t.Logf("the longest gap was %.1f s; the median request took %s before the fault, and %s at its end; set aside: %v",
		longest.Seconds(), medianLatency(all, healthySince, r.began), medianLatency(all, end.Add(-watchFor), end), aside)
	if slices.ContainsFunc(aside, func(name string) bool { return name != r.Victim.Name }) {
		r.t.Errorf("a healthy host was set aside: %v", aside)
	}
	if r.stayedAside(end) && !r.alerted([]string{`\bn1\b`}) {
		r.t.Error("n1 is set aside, but no alert names it")
	}
	r.verify()
	if d.peerLeaves {
		r.losePeer()
	}
}

// losePeer shuts the peer down. The other two hosts must go on, however slowly. The apps that need
// many commits for a write would take longer than a visitor waits.
func (r *row) losePeer() {
	r.shutDown(r.Peer)
	began, third := time.Now(), r.Get("n3")
	for _, app := range []string{"node", "object"} {
		v := &Visitors{App: app, Via: third}
		rig.Wait(r.t, "a write of "+v.String(), 2*time.Minute, func() error {
			if visit := v.send(r.t.Context(), third, http.MethodPost, rand.Text()); visit.Failed() {
				return fmt.Errorf("status %d: %s", visit.Status, visit.Text)
			}
			return nil
		})
	}
	rig.WaitReady(r.t, third)
	r.t.Logf("the apps have written again %.1f s after n2 has shut down", time.Since(began).Seconds())
}

var setAsideLine = regexp.MustCompile(`a node is set aside.*?\bpeer\W+(n\d)`)

// everSetAside returns the names of the nodes that any node has set aside.
func (r *row) everSetAside() (names []string) {
	for _, n := range r.Nodes() {
		for _, match := range setAsideLine.FindAllStringSubmatch(n.Log(), -1) {
			names = append(names, match[1])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// stayedAside reports whether the victim was set aside, and has withdrawn long enough for an alert.
func (r *row) stayedAside(end time.Time) bool {
	return slices.Contains(r.everSetAside(), r.Victim.Name) && r.hasWithdrawn(r.Victim, end.Add(-40*time.Second))
}

// hasWithdrawn reports whether a node's /readyz has always failed since a time.
func (r *row) hasWithdrawn(n *rig.Node, since time.Time) bool {
	return !slices.ContainsFunc(r.probes[n], func(v Visit) bool { return v.Sent.After(since) && !v.Failed() })
}

// lateGap describes the first long gap that outlasts the time for a recovery. That time begins with
// the first long gap, because a fault may grow or pause. A slow answer doesn't end a gap.
func lateGap(visits []Visit, began, end time.Time) (text string, found bool) {
	var troubled time.Time
	last := map[string]time.Time{http.MethodGet: began, http.MethodPost: began}
	closing := []Visit{{http.MethodGet, end, end, http.StatusOK, ""}, {http.MethodPost, end, end, http.StatusOK, ""}}
	for _, v := range slices.Concat(visits, closing) {
		if v.Failed() || v.Ended.Sub(v.Sent) > slowest || v.Ended.Before(began) || v.Ended.After(end) {
			continue
		}
		from := last[v.Method]
		last[v.Method] = v.Ended
		if v.Ended.Sub(from) <= slowest {
			continue
		}
		if troubled.IsZero() || from.Before(troubled) {
			troubled = from
		}
		if v.Ended.Sub(troubled) > recoversWithin {
			return fmt.Sprintf("no %s succeeds in time from second %.0f to %.0f",
				v.Method, from.Sub(began).Seconds(), v.Ended.Sub(began).Seconds()), true
		}
	}
	return "", false
}

// medianLatency covers the requests that were sent between two times. A failed one counts as one
// that is never answered.
func medianLatency(visits []Visit, from, to time.Time) time.Duration {
	var all []time.Duration
	for _, v := range visits {
		switch {
		case v.Sent.Before(from) || v.Sent.After(to):
		case v.Failed():
			all = append(all, patience)
		default:
			all = append(all, v.Ended.Sub(v.Sent))
		}
	}
	slices.Sort(all)
	return all[len(all)/2].Round(100 * time.Microsecond)
}

func TestOnlyOneOutageIsAllowed(t *testing.T) {
	// Each character is a second, in which requests succeed (.), fail (x) or take too long (s).
	for course, want := range map[string]string{
		"........................................": "",
		"xxxxxxxxxxxxxxxxxx......................": "",
		"xxxxxxx.xxxxxxxx.....xxxx.xxxx..........": "",
		"....................xxxxxxxxxxxxxxx.....": "",
		"xxxxxxxxxxxxxxxxxxxxxx..................": "from second 0 to 22",
		"xxxxxx....................xxxxxx........": "from second 25 to 32",
		"..........ssssssssssssssssssssssssssssss": "from second 9 to 40",
	} {
		began := time.Now()
		var visits []Visit
		for second, outcome := range course {
			at := began.Add(time.Duration(second) * time.Second)
			v := Visit{http.MethodGet, at, at, http.StatusOK, ""}
			switch outcome {
			case 'x':
				v.Status = http.StatusBadGateway
			case 's':
				v.Sent = at.Add(-2 * slowest)
			}
			visits = append(visits, v, Visit{http.MethodPost, at, at, http.StatusOK, ""})
		}
		got, found := lateGap(visits, began, began.Add(40*time.Second))
		if found != (want != "") || !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %q, want %q", course, got, want)
		}
	}
}

func TestDrawnFaultGrowsOrPauses(t *testing.T) {
	k := &kind{harmless: 1, dead: 10_000}
	for want, d := range map[string]Drawn{
		"100 100 100 100": {kind: k, level: 0.5},
		"1 10 100 100":    {kind: k, level: 0.5, growth: 2 * time.Second},
		"100 100 0 100":   {kind: k, level: 0.5, period: 3 * time.Second, onShare: 0.5},
	} {
		got := fmt.Sprintf("%.0f %.0f %.0f %.0f",
			d.amountAt(0), d.amountAt(time.Second), d.amountAt(2*time.Second), d.amountAt(3*time.Second))
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
