package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// pollEvery is how often conditions are checked.
const pollEvery = 250 * time.Millisecond

// Storm is the configuration of a test run.
type Storm struct {
	Seed    uint64
	Shape   Shape
	Product rig.Product
	// The nodes run on rented hosts; see [rig.Network.Rent].
	Rented bool
	// The nodes run on five hosts of different sizes, whatever the shape says (sizes.go).
	Uneven bool
	// Path of the guest that the clients run.
	Module string
	// Path of the guest that answers HTTP requests (traffic.go).
	Handler string
	// Number of its instances. Nodes without one pass their requests on.
	Servers int
	// Path of the guest that runs on schedules (jobs.go).
	Job     string
	Clients int
	// Path of the guest that transfers money (bank.go), and the number of its clients on each node.
	// Without any, the storm uses no database.
	Teller    string
	Customers int
	// Directory of a process that takes most of their orders (branches.go), or "".
	Branch string
	// The most voters. Default 3.
	Voters int
	// Path of the guest that sends and runs jobs (post.go), in a storm with customers.
	Courier string
	// Path of the guest that stores keys (keys.go), for a storm with overlapping faults. Such a storm
	// needs customers, and has neither HTTP traffic nor schedules.
	Keys string
	// Path of the script that uses D1, KV and R2 in such a storm (scripts.go).
	Script string
	// Path of the script with Durable Objects (counters.go) in a storm with customers, or "".
	Counters string
	// Directory of a Go server that keeps files in a volume then, or "".
	Process string
	// Whether such a storm first makes the voters take snapshots, which takes about a minute.
	Snapshots bool
	// If set, such a storm calls BeforeRound, and runs DuringFaults until its clients stop.
	BeforeRound  func(round int, nodes []*rig.Node)
	DuringFaults func(context.Context, *rand.Rand)
	// The longest pause of a customer between two requests; 0 for 300 ms.
	OrdersEvery time.Duration
	// Faults of the leader strike the one of the databases, which may be another node.
	AtDatabases bool
	// The --timeout of commands.
	CommandTimeout time.Duration
	// How long the load continues after the faults of a round.
	Aftermath time.Duration
	// How long the cluster may take to form again, and then to be without violations.
	FormsWithin, SettlesWithin time.Duration
	// How long each observation watches the output of guests.
	Watch time.Duration
	// Continue after violations, and report each of them once.
	GoOn bool
	// Directory for the history, and the logs and data of the nodes.
	Dir string
}

// Run runs the storm, and fails the test if there are violations.
func (s Storm) Run(ctx context.Context, t rig.T) {
	t.Helper()
	history, err := NewHistory(filepath.Join(s.Dir, "history.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := history.Close(); err != nil {
			t.Errorf("%v", err)
		}
	})
	if s.Uneven {
		s.Shape.Nodes, s.Voters = len(unevenHosts), 3
	}
	means, hosts := newMeans(t, s)
	s.Shape.Faults = slices.DeleteFunc(slices.Clone(s.Shape.Faults), func(k Kind) bool {
		if why := means.lacking[k]; why != nil {
			t.Logf("without %s: %v", k, why)
			return true
		}
		return false
	})
	if len(s.Shape.Faults) == 0 {
		t.Fatal("none of the selected faults is possible here")
	}
	s.Voters = cmp.Or(s.Voters, 3)
	for n := range hosts {
		hosts[n].Env = append(hosts[n].Env, fmt.Sprintf("WASMATRIX_LABEL=host=n%d", n+1), fmt.Sprint("WASMATRIX_VOTERS=", s.Voters))
	}
	cluster := s.Product.FormOn(keeper{t, s.Dir}, hosts)
	f, err := newField(t, cluster.Nodes(), history)
	if err != nil {
		t.Fatal(err)
	}
	f.voters = votersOf(len(hosts), s.Voters)
	r := &run{
		Storm: s, field: f, nemesis: newNemesis(f, means),
		load: newLoad(f, s.Seed, s.Module, s.Clients, s.CommandTimeout),
	}
	r.load.rebalances = s.Uneven
	if s.Customers > 0 {
		r.bank = &bank{
			load: r.load, teller: s.Teller, customers: s.Customers, pause: cmp.Or(s.OrdersEvery, 300*time.Millisecond), dir: s.Dir,
			branch: s.Branch,
		}
		if len(means.disks) > 0 {
			r.bank.room = volumeSize / 10
		}
	}
	if s.AtDatabases {
		r.nemesis.leader = f.databaseLeader
	}
	if err := r.formed(ctx); err != nil {
		t.Fatalf("before the storm: %v", err)
	}
	if s.Customers > 0 {
		r.post = &post{run: r}
		if err := errors.Join(r.post.open(ctx), r.openCounters()); err != nil {
			t.Fatalf("before the storm: %v", err)
		}
	}
	play := r.round
	if s.Shape.Overlaps() {
		play, r.nemesis.overlaps = r.overlappingRound, true
		if err := r.hireClerks(ctx); err != nil {
			t.Fatalf("before the storm: %v", err)
		}
		defer func() {
			t.Logf("%s; one follower has read %d keys under its lease",
				clerksSummary(r.clerks), r.field.most(ctx, "wasmatrix_kv_follower_reads_total"))
		}()
	}
	if s.Uneven {
		if err := r.storeBallast(ctx); err != nil {
			t.Fatalf("before the storm: %v", err)
		}
	}
	if !s.Shape.Overlaps() {
		r.traffic = startTraffic(t, r.load, s.Handler, s.Servers)
	}
	for _, round := range Plan(s.Seed, s.Shape) {
		err := play(ctx, round)
		if err == nil && s.Uneven {
			if err = r.checkSmallHost(ctx); err == nil && round.Number == s.Shape.Rounds {
				err = r.tidied(ctx)
			}
		}
		if err != nil {
			report := r.report(round, err)
			if err := r.keepEvidence(ctx, round, report); err != nil {
				t.Logf("%v", err)
			}
			if _, judged := errors.AsType[violations](err); !s.GoOn || !judged {
				t.Fatal(report)
			}
			t.Errorf("%s", report)
		}
	}
	t.Logf("%s", summary(history.Events()))
}

// keeper keeps the files of a cluster after the test.
type keeper struct {
	rig.T

	dir string
}

// TempDir returns a directory that is not deleted.
func (k keeper) TempDir() string { return k.dir }

// Failed returns false, because the logs are kept and need not be printed.
func (keeper) Failed() bool { return false }

// run is the state of a running storm.
type run struct {
	Storm

	field    *field
	nemesis  *nemesis
	load     *load
	traffic  *traffic
	bank     *bank // nil without customers
	post     *post // the same
	clerks   []*Clerk
	counters *counters // may be nil
	// Violations of earlier rounds.
	found []Violation
}

// round injects faults under load, and returns an error unless the cluster recovers without
// violations.
func (r *run) round(ctx context.Context, round Round) error {
	began := time.Now()
	r.field.logf("round %d: %v", round.Number, round.Faults)
	r.field.history.Begin(round.Number)
	closeBank := func() {}
	if r.bank != nil {
		if err := r.bank.open(ctx, r.FormsWithin); err != nil {
			return err
		}
		closeBank = r.bank.serve(ctx, round.Number)
		defer closeBank()
	}
	jobs, err := r.startJobs(ctx, round.Number)
	if err != nil {
		return err
	}
	groups := []string{jobs[0].Name, jobs[1].Name}
	if !slices.Contains(r.Shape.Faults, KillInUpdate) {
		groups = append(groups, trafficName)
	}
	loaded, end := context.WithCancel(ctx)
	var clients sync.WaitGroup
	clients.Go(func() { r.load.during(loaded, round.Number) })
	clients.Go(func() { r.post.during(loaded, round.Number) })
	clients.Go(func() { r.counters.during(loaded, round.Number) })
	clients.Go(func() { r.load.keepUpdating(loaded, round.Number, groups) })
	err = r.nemesis.strike(ctx, round)
	r.field.history.Add(Event{What: Healed})
	healed := time.Now()
	err = errors.Join(err, waitUntil(ctx, healed.Add(r.Aftermath)))
	end()
	clients.Wait()
	if err != nil {
		return err
	}
	if err := r.resume(ctx); err != nil {
		return err
	}
	if err := r.formed(ctx); err != nil {
		return err
	}
	formed := time.Now()
	r.field.history.Add(Event{What: Formed})
	found, err := r.settled(ctx, round.Number)
	if err != nil {
		return err
	}
	for _, j := range jobs {
		more, err := r.endJob(ctx, round, formed, j)
		if found = append(found, more...); err != nil {
			return errors.Join(err, violations(found))
		}
	}
	found = append(found, r.traffic.judge(round.Number, r.field.history.Events())...)
	if closeBank(); r.bank != nil {
		r.bank.restoreAfterFaults(ctx, r.SettlesWithin)
	}
	found = append(found, r.audit(ctx, round.Number)...)
	r.field.logf("  faults for %s, cluster formed %s later, no violations after another %s",
		healed.Sub(began).Round(time.Millisecond),
		formed.Sub(healed).Round(time.Millisecond), time.Since(formed).Round(time.Millisecond))
	if len(found) > 0 {
		return violations(found)
	}
	return nil
}

// audit returns the new violations of the bank, the queue and the objects.
func (r *run) audit(ctx context.Context, round int) (found []Violation) {
	if r.bank == nil {
		return nil
	}
	for _, v := range slices.Concat(r.post.audit(ctx), r.bank.audit(ctx, r.SettlesWithin), r.counters.check(ctx)) {
		if v.Round = round; v.Instance == "" || !slices.ContainsFunc(r.found, v.same) {
			found = append(found, v)
		}
	}
	r.found = append(r.found, found...)
	return found
}

// resume ends all drains.
func (r *run) resume(ctx context.Context) error {
	for _, n := range r.field.nodes {
		err := poll(ctx, r.FormsWithin, func() error {
			if !n.Runs() {
				return permanent{fmt.Errorf("%s: %w", n.Name, errEnded)}
			}
			if !r.load.node(Resume, n, n) {
				return errors.New("the command failed")
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("resume %s within %s: %w", n.Name, r.FormsWithin, err)
		}
	}
	return nil
}

// formed waits until all nodes form a healthy cluster.
func (r *run) formed(ctx context.Context) error {
	if err := poll(ctx, r.FormsWithin, func() error { return r.field.one(ctx) }); err != nil {
		return fmt.Errorf("the cluster did not form within %s: %w", r.FormsWithin, err)
	}
	return nil
}

// settled observes the cluster until there are no violations or time is up. It adds the last
// observation to the history, and returns its violations.
func (r *run) settled(ctx context.Context, round int) ([]Violation, error) {
	end := time.Now().Add(r.SettlesWithin)
	for {
		seen, err := r.field.look(ctx, watched(r.field.history.Events()), r.Watch)
		if err == nil {
			if r.Uneven { // the data moves with the votes, so its size on a node shows no leak
				for name, s := range seen {
					s.Gauges.DataBytes = -1
					seen[name] = s
				}
			}
			look := Event{Time: time.Now(), Round: round, What: Looked, Seen: seen}
			found := slices.DeleteFunc(Check(append(r.field.history.Events(), look)), func(v Violation) bool {
				return v.Round != round || slices.ContainsFunc(r.found, v.same)
			})
			if len(found) == 0 || time.Now().After(end) {
				r.field.history.Add(look)
				r.found = append(r.found, found...)
				return found, nil
			}
		} else if ctx.Err() != nil || time.Now().After(end) {
			return nil, fmt.Errorf("the cluster could not be observed within %s: %w", r.SettlesWithin, err)
		}
	}
}

// watched returns the instances whose output must be checked: all except those that were already
// observed after their stop.
func watched(history []Event) []string {
	var ids []string
	stopped, done := map[string]bool{}, map[string]bool{}
	for _, e := range history {
		switch {
		case e.What == Run && e.Phase == Asked:
			ids = append(ids, e.Instance)
		case e.What == Stop && e.Phase == OK:
			stopped[e.Instance] = true
		case e.What == Looked:
			for id := range stopped {
				done[id] = true
			}
		}
	}
	return slices.DeleteFunc(ids, func(id string) bool { return done[id] })
}

// permanent is an error that retrying doesn't fix.
type permanent struct{ error }

// Unwrap returns the underlying error.
func (p permanent) Unwrap() error { return p.error }

func poll(ctx context.Context, within time.Duration, condition func() error) error {
	end := time.Now().Add(within)
	for {
		err := condition()
		if _, hopeless := errors.AsType[permanent](err); err == nil || hopeless || time.Now().After(end) {
			return err
		}
		if waited := waitUntil(ctx, time.Now().Add(pollEvery)); waited != nil {
			return errors.Join(err, waited)
		}
	}
}
