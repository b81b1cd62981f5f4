package main

import (
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/availability"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// outages measures what the visitors of a small process notice of a fault on three rented hosts.
// Each fault gets a new cluster.
func outages(b *bench) {
	for _, o := range []struct {
		what, fault string
		role        availability.Role
		most        time.Duration
		mostFailed  int // 0 for no target
	}{
		{"the disk of the leader and the app hangs", "hanging-disk", availability.Everything, 20 * time.Second, 0},
		{"that disk is read-only", "read-only-disk", availability.Everything, 20 * time.Second, 0},
		{"the link between the app and the leader breaks", "broken-link", availability.AppHost, 20 * time.Second, 0},
		{"the node of the leader and the app is killed", "kill", availability.Everything, 7 * time.Second, 3},
		{"its host loses power", "power-loss", availability.Everything, 10 * time.Second, 3},
	} {
		seen := visitDuring(b, "go", o.role, func(s *availability.Site) {
			availability.Faults[o.fault].Apply(s)
			settle(o.most + 2*time.Second)
		})
		report(b, o.what+": longest time without reads or writes", seen.gap, o.most, "")
		report(b, o.what+": failed requests", seen.failed, o.mostFailed, "")
	}
}

func interruptions(b *bench) {
	interruptThrice(b, "pauses", func(s *availability.Site) { s.Victim.Continue() }, "pause", 0)
	// Each cut keeps the app away for more than 5 s, so its host is set aside, and the app moves.
	interruptThrice(b, "cuts", func(s *availability.Site) { s.Network.Heal() }, "cut-off", 1)
}

// interruptThrice gives the app's host a fault for 3 s at a time. At first, that host also leads.
func interruptThrice(b *bench, what string, repair func(*availability.Site), fault string, restarts int) {
	seen := visitDuring(b, "go", availability.Everything, func(s *availability.Site) {
		for range 3 {
			availability.Faults[fault].Apply(s)
			settle(3 * time.Second)
			repair(s)
			settle(7 * time.Second)
		}
	})
	what = "three " + what + " of the app's host for 3 s"
	if restarts == 0 {
		b.reportNone(what+": restarts", float64(seen.restarts))
	} else {
		report(b, what+": restarts", seen.restarts, restarts, "")
	}
	report(b, what+": longest time without reads or writes", seen.gap, 0, "")
	report(b, what+": failed requests", seen.failed, 0, "")
}

// wasiLosesPower compares the outage of a WASI server with that of a Go process.
func wasiLosesPower(b *bench) {
	for _, app := range []string{"wasi", "go"} {
		seen := visitDuring(b, app, availability.Everything, func(s *availability.Site) {
			availability.Faults["power-loss"].Apply(s)
			settle(20 * time.Second)
		})
		report(b, "the host of the leader and the process "+app+" loses power, until it answers again", seen.gap, 10*time.Second, "")
	}
}

// outage is what visitors have seen.
type outage struct {
	gap              time.Duration
	failed, restarts int
}

// visitDuring sends 5 GETs and 5 POSTs a second through a healthy host, until disturb returns.
func visitDuring(b *bench, app string, role availability.Role, disturb func(*availability.Site)) (seen outage) {
	var scope rig.Scope
	ok := scope.Do(func() {
		network, err := rig.NewNetwork(&scope, 3)
		if err == nil {
			err = network.Rent()
		}
		if err != nil {
			scope.Fatalf("simulate rented hosts: %v", err)
		}
		site, err := availability.NewSite(&scope, b.product, network, role, app)
		if err != nil {
			scope.Fatal(err)
		}
		hostOfApp(b, site.Cluster)
		visitors := site.Visit(app, site.Get("n3"), time.Second/5)
		settle(2 * time.Second)
		began := time.Now()
		disturb(site)
		visits, runs := visitors.Stop(), map[string]bool{}
		for _, v := range visits {
			if v.Failed() {
				seen.failed++
			} else {
				runs[v.Text] = true
			}
		}
		seen.gap, seen.restarts = availability.LongestGap(visits, began), len(runs)-1
		if err := visitors.Verify(visitors.Via); err != nil {
			b.Errorf("%v", err)
		}
	})
	if !ok {
		b.Fatal("could not measure the fault")
	}
	return seen
}
