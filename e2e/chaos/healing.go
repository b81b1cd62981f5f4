package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// In a storm with overlapping faults, clerks store keys, blobs, secrets, tokens and releases. After
// each round, the cluster must heal by itself.

// hireClerks starts the guests that the clerks need.
func (r *run) hireClerks(ctx context.Context) error {
	nodes := r.field.nodes
	var pushed struct {
		Hash string `json:"module_hash"`
	}
	if err := nodes[0].TryJSON(&pushed, "module", "push", r.Module); err != nil {
		return err
	}
	if _, err := nodes[0].TryRun("--name", keysName, "--count", fmt.Sprint(len(nodes)), "--http", "/"+keysName,
		"--memory", fmt.Sprintf("%dMiB", guestMemory>>20), "--env", "VERSION=0",
		"--capability", "kv=kv:read,kv:write,kv:delete", r.Keys); err != nil {
		return err
	}
	r.field.history.Add(Event{What: Grouped, Instance: keysName, Size: len(nodes)})
	var conns []grpc.ClientConnInterface
	for n, node := range nodes {
		conns = append(conns, r.field.links[node].conn)
		r.clerks = append(r.clerks, &Clerk{Name: fmt.Sprint("key", n+1), Shelf: keyShelf{r.field}, Nodes: len(nodes),
			Keep: 30, Pause: 60 * time.Millisecond, ReadsAlways: true})
	}
	for _, name := range []string{"blob1", "blob2"} {
		r.clerks = append(r.clerks, &Clerk{Name: name, Shelf: blobShelf{r.field}, Nodes: len(nodes), Keep: 15,
			Pause: 200 * time.Millisecond, ReadsAlways: true})
	}
	scripts, err := r.scriptClerks(ctx)
	if err != nil {
		return err
	}
	files, err := r.processClerks()
	if err != nil {
		return err
	}
	r.clerks = slices.Concat(r.clerks, scripts, files)
	r.clerks = append(r.clerks, &Clerk{Name: "token", Shelf: tokens{r.field, map[string]identity.UserToken{}},
		Nodes: len(nodes), Keep: 5, Pause: 500 * time.Millisecond})
	r.clerks = append(r.clerks, MetadataClerks(conns, pushed.Hash, pushed.Hash, 50*time.Millisecond)...)
	if err := r.bank.open(ctx, r.FormsWithin); err != nil {
		return err
	}
	if err := r.bank.provokeHistory(ctx, r.FormsWithin); err != nil {
		return err
	}
	if r.Snapshots {
		if err := r.provokeSnapshots(ctx); err != nil {
			return err
		}
	}
	if found := r.auditClerks(ctx, 0); len(found) > 0 {
		return violations(found)
	}
	return r.healed(ctx)
}

// overlappingRound is like round, for a storm with overlapping faults.
func (r *run) overlappingRound(ctx context.Context, round Round) error {
	began := time.Now()
	r.field.logf("round %d at %s: %v", round.Number, began.Format(time.TimeOnly), round.Faults)
	r.field.history.Begin(round.Number)
	if err := r.bank.open(ctx, r.FormsWithin); err != nil {
		return err
	}
	if r.BeforeRound != nil {
		r.BeforeRound(round.Number, r.field.nodes)
	}
	closeBank := r.bank.serve(ctx, round.Number)
	loaded, end := context.WithCancel(ctx)
	var clients sync.WaitGroup
	clients.Go(func() { r.load.during(loaded, round.Number) })
	clients.Go(func() { r.post.during(loaded, round.Number) })
	clients.Go(func() { r.counters.during(loaded, round.Number) })
	for n, c := range r.clerks {
		clients.Go(func() { c.Work(loaded, rand.New(rand.NewPCG(r.Seed, uint64(round.Number)<<32|0xc10000|uint64(n)))) })
	}
	if r.DuringFaults != nil {
		clients.Go(func() { r.DuringFaults(loaded, rand.New(rand.NewPCG(r.Seed, uint64(round.Number)<<32|0xc30000))) })
	}
	err := r.nemesis.strike(ctx, round)
	r.field.history.Add(Event{What: Healed})
	ended := time.Now()
	err = errors.Join(err, waitUntil(ctx, ended.Add(r.Aftermath)))
	end()
	closeBank()
	clients.Wait()
	if err == nil {
		err = r.resume(ctx)
	}
	if err == nil {
		err = r.formed(ctx)
	}
	if err != nil {
		return err
	}
	r.field.history.Add(Event{What: Formed})
	// The data must be right before anybody has looked for damage.
	if found := r.auditClerks(ctx, round.Number); len(found) > 0 {
		return violations(found)
	}
	if err := r.bank.works(ctx, r.SettlesWithin); err != nil {
		return fmt.Errorf("%s: %w", BankClosed, err)
	}
	served := time.Now()
	r.bank.restoreAfterFaults(ctx, r.SettlesWithin)
	if err := r.healed(ctx); err != nil {
		return err
	}
	healed := time.Now()
	found, err := r.settled(ctx, round.Number)
	if err != nil {
		return err
	}
	if found = append(found, r.audit(ctx, round.Number)...); len(found) > 0 {
		return violations(found)
	}
	r.field.logf("  faults for %s, all data was read %s later, and all copies were good after another %s",
		ended.Sub(began).Round(time.Millisecond), served.Sub(ended).Round(time.Millisecond),
		healed.Sub(served).Round(time.Millisecond))
	return nil
}

func (r *run) auditClerks(ctx context.Context, round int) (found []Violation) {
	each := make([][]Violation, len(r.clerks))
	var work sync.WaitGroup
	for n, c := range r.clerks {
		random := rand.New(rand.NewPCG(r.Seed, uint64(round)<<32|0xc20000|uint64(n)))
		work.Go(func() { each[n] = c.Audit(ctx, round, r.SettlesWithin, random) })
	}
	work.Wait()
	for _, some := range each {
		found = append(found, some...)
	}
	return found
}

// healed waits until each voter has a good, current copy of all groups, so that the next round may
// destroy another one. Voters take up to a day to find damage in files that nobody reads, so
// `operator verify` makes them look now.
func (r *run) healed(ctx context.Context) error {
	err := poll(ctx, r.FormsWithin, func() error {
		if _, err := r.load.ask(r.field.nodes[0], nil, "operator", "verify"); err != nil {
			return fmt.Errorf("operator verify: %w", err)
		}
		for _, n := range r.field.nodes {
			if err := r.field.ready(ctx, n); err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
		}
		return r.field.one(ctx)
	})
	if err != nil {
		return fmt.Errorf("the cluster did not heal within %s: %w", r.FormsWithin, err)
	}
	return nil
}

// ready returns an error unless a node passes its readiness check.
func (f *field) ready(ctx context.Context, n *rig.Node) error {
	if !n.Runs() {
		return permanent{errEnded}
	}
	_, err := f.request(ctx, n, http.MethodGet, n.PlainHTTP()+"/readyz", "")
	return err
}

// clerksSummary returns how many requests of each clerk were acknowledged.
func clerksSummary(clerks []*Clerk) string {
	text := "acknowledged writes and removals:"
	for _, c := range clerks {
		text += fmt.Sprintf(" %s %d", c.Name, c.acknowledged)
	}
	return text
}
