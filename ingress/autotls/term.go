package autotls

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// atOnce limits the attempts in progress.
	atOnce = 8
	// maxNames is the number of records from which clients get no more names on demand.
	maxNames = 2000
	// lookEvery is the longest time between two looks at all names, and clockEvery that between two
	// at the authority's clock.
	lookEvery  = 10 * time.Second
	clockEvery = time.Hour
)

var errDeposed = errors.New("this node no longer leads the replicated keys")

// term is the work of an issuer during one leadership.
type term struct {
	*Issuer

	store   store
	account *account
	courier *courier
	wake    chan struct{} // has a token when something may have become due

	mu      sync.Mutex // guards the fields below
	records map[string]record
	busy    map[string]bool // names whose records an attempt owns
	// The names that should have a certificate from the authority, and those that have a file.
	wanted, files []string
}

func newTerm(ctx context.Context, i *Issuer) (t *term, err error) {
	t = &term{
		Issuer: i, store: newStore(i.cfg.Keys, i.cfg.Authority), courier: newCourier(i.cfg),
		wake: make(chan struct{}, 1), busy: map[string]bool{},
	}
	t.account = &account{store: t.store, email: i.cfg.Email, external: i.cfg.External}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	t.records, err = t.store.records(ctx)
	return t, err
}

// run works until the leadership or ctx ends.
func (t *term) run(ctx context.Context) error {
	work, ctx := errgroup.WithContext(ctx)
	work.Go(func() error { t.courier.run(ctx); return nil })
	work.Go(func() error { t.keepClock(ctx); return nil })
	work.Go(func() error {
		for retry.Pause(ctx, leadCheck) {
			if !t.cfg.Leads() {
				return errDeposed
			}
		}
		return nil
	})
	for ctx.Err() == nil {
		hosts, changed, known := t.cfg.Sites.Hosts()
		next := lookEvery
		if known {
			next = t.look(ctx, work, hosts)
		}
		select {
		case <-changed:
		case <-t.wake:
		case <-time.After(next):
		case <-ctx.Done():
		}
	}
	return work.Wait()
}

// keepClock reads the authority's clock now and then. If this host's clock is behind, nothing else
// would notice that a renewal is due.
func (t *term) keepClock(ctx context.Context) {
	for {
		t.mu.Lock()
		now, all := t.clock.now(), slices.Collect(maps.Values(t.records))
		t.mu.Unlock()
		if slices.ContainsFunc(all, func(r record) bool { return r.Certificate != nil || r.due(now).After(now) }) {
			_, link := t.connect()
			if err := t.readClock(ctx, link); err != nil { // attempts report it
				t.cfg.Log.DebugContext(ctx, "could not read the clock of the ACME authority", "err", err)
			}
			t.again()
		}
		if !retry.Pause(ctx, clockEvery) {
			return
		}
	}
}

func (t *term) again() { wake.Up(t.wake) }

// look starts what is due, and returns the time until the next look.
func (t *term) look(ctx context.Context, work *errgroup.Group, hosts []string) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.publish()
	now, next := t.clock.now(), lookEvery
	ofRoutes, unused := t.sort(hosts, now)
	start := func(r record, step func(*attempt, context.Context) error) {
		if len(t.busy) >= atOnce {
			return
		}
		t.busy[r.Host] = true
		a := &attempt{term: t, record: r}
		a.client, a.link = t.connect()
		work.Go(func() error {
			defer t.release(r.Host)
			return step(a, ctx)
		})
	}
	used := newUsage(t.records, now)
	for n, host := range t.wanted {
		r := t.records[host]
		if r.Problem.Text != "" && r.DNS != t.cfg.DNS.Revision(host) { // the new settings may be the repair
			r.Failures.Last, r.Outages.Last = time.Time{}, time.Time{}
		}
		full, limit := used.holds(r, n >= ofRoutes)
		switch due := r.due(now); {
		case t.busy[host]:
		case due.After(now):
			next = min(next, due.Sub(now))
			if c := r.Certificate; c != nil && now.After(c.AdviceAt) && now.Before(c.RenewAt) {
				start(r, (*attempt).advise)
			}
		case r.Order == nil && full.After(now):
			r.HeldUntil, r.Problem = full, problemf(reasonRateLimit, "The cluster waits until %s, because %s.", utc(full), limit)
			t.records[host] = r
		default:
			start(r, (*attempt).run)
		}
	}
	for _, host := range unused {
		if r := t.records[host]; !t.busy[host] && r.obsolete(now) {
			start(r, (*attempt).forget)
		}
	}
	return next
}

// sort decides which names are wanted. It returns how many of them, at the beginning, are the hosts
// of routes, and the names of the records that are not wanted.
func (t *term) sort(hosts []string, now time.Time) (ofRoutes int, unused []string) {
	t.wanted, t.files = nil, nil
	routed, wildcards := map[string]bool{}, t.cfg.DNS.Wildcards()
	covered := func(host string) bool {
		return routed[wildcardOf(host)] && t.records[wildcardOf(host)].covers(t.records[host], now)
	}
	for n, host := range slices.Concat(wildcards, hosts) {
		switch {
		case n >= len(wildcards) && !Certifiable(host):
		case t.cfg.Sites.HasFile(host):
			t.files = append(t.files, host)
		case !covered(host):
			t.wanted, routed[host] = append(t.wanted, host), true
			if _, ok := t.records[host]; !ok {
				t.records[host] = record{Host: host}
			}
		}
	}
	ofRoutes = len(t.wanted)
	for _, host := range slices.Sorted(maps.Keys(t.records)) {
		switch {
		case routed[host]:
		case !t.records[host].Denied && t.cfg.mayDemand(host) && !t.cfg.Sites.HasFile(host) && !covered(host):
			t.wanted = append(t.wanted, host)
		default:
			unused = append(unused, host)
		}
	}
	return ofRoutes, unused
}

// forget deletes the record of a name that is no longer used.
func (a *attempt) forget(ctx context.Context) error {
	if err := a.term.store.remove(ctx, a.record); err != nil {
		return err
	}
	a.term.mu.Lock()
	defer a.term.mu.Unlock()
	delete(a.term.records, a.record.Host)
	return nil
}

// put replaces a record, and tells the nodes.
func (t *term) put(r record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.records[r.Host] = r
	t.publish()
}

func (t *term) release(host string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.busy, host)
	t.again()
}

// publish gives the courier the current state. The caller holds t.mu.
func (t *term) publish() {
	now, n := t.clock.now(), news{list: &pb.HostCertificates{}, pairs: map[string][]byte{}}
	for _, host := range t.files {
		n.list.Hosts = append(n.list.Hosts, &pb.HostCertificate{Host: host, State: stateFile})
	}
	for _, host := range t.wanted {
		r := t.records[host]
		n.list.Hosts = append(n.list.Hosts, r.status(now))
		if r.Certificate != nil {
			n.pairs[host] = r.Certificate.Pair
		}
		if o := r.Order; o != nil && o.Token != "" {
			n.challenges = append(n.challenges, &pb.Challenge{Host: host, Token: o.Token, Answer: o.Answer})
		}
	}
	t.courier.publish(n)
}

// demand adds a name below a wildcard route to the wanted ones, if it is allowed.
func (t *term) demand(ctx context.Context, host string) error {
	if err := t.allow(ctx, host); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r, known := t.records[host]
	if !known && len(t.records) >= maxNames {
		t.cfg.Log.WarnContext(ctx, "a name gets no certificate on demand, because the cluster has too many", "host", host,
			"total", len(t.records))
		return rpc.Errorf(rpc.ResourceExhausted, "the cluster has certificates for %d names, which is the limit", maxNames)
	}
	if !t.busy[host] {
		r.Host, r.Denied = host, false
		t.records[host] = r
		t.again()
	}
	return nil
}

// retry ends the pauses of a name, except for those that limits demand. It returns when the next
// attempt is due, or the zero time if that is now.
func (t *term) retry(host string) (time.Time, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, now := t.records[host], t.clock.now()
	switch {
	case !slices.Contains(t.wanted, host):
		return time.Time{}, rpc.Errorf(rpc.InvalidRequest,
			"the cluster orders no certificate for %q; `wasmatrix routes` lists the host names", host)
	case t.busy[host] && r.Problem.Text != "" || r.Problem.Text == "" && r.Certificate == nil:
		return time.Time{}, nil
	case r.Problem.Text == "":
		return time.Time{}, rpc.Errorf(rpc.InvalidRequest, "nothing has failed for %s: its certificate is renewed at %s",
			host, utc(r.Certificate.RenewAt))
	}
	r.Failures.Last, r.Outages.Last = time.Time{}, time.Time{}
	t.records[host] = r
	t.again()
	if due := r.due(now); due.After(now) {
		return due, nil
	}
	return time.Time{}, nil
}
