package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// bankName is the name of the instances, and so of their database.
const bankName = "bank"

// schema has no constraint on the ids of transfers, which would hide a repetition. The column noise
// would differ between the copies if each of them ran the statements.
var schema = fmt.Sprintf(`BEGIN IMMEDIATE;
	CREATE TABLE IF NOT EXISTS accounts (number INTEGER PRIMARY KEY, balance INTEGER NOT NULL);
	CREATE TABLE IF NOT EXISTS transfers (position INTEGER PRIMARY KEY, id, source, target, amount, single,
		noise DEFAULT (randomblob(100)));
	CREATE INDEX IF NOT EXISTS by_source ON transfers (source);
	CREATE TRIGGER IF NOT EXISTS move AFTER INSERT ON transfers WHEN new.single BEGIN
		UPDATE accounts SET balance = balance - new.amount WHERE number = new.source;
		UPDATE accounts SET balance = balance + new.amount WHERE number = new.target;
	END;
	WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up WHERE n < %d)
		INSERT OR IGNORE INTO accounts SELECT n, %d FROM up;
	COMMIT`, accounts, opening)

// Statuses of the guest ABI.
const (
	invalidRequest = -1
	timedOut       = -5
	internalError  = -9
	interrupted    = -10
)

const (
	// ordersAtOnce is the number of orders in a request. They share a connection, also after an error.
	ordersAtOnce = 4
	// hurry is how long the hurried customer of each node waits for an answer.
	hurry = 500 * time.Millisecond
)

// bank moves money between the accounts in a replicated database. Each node has a teller, which is
// an instance of testdata/teller.c, and customers who send it orders.
type bank struct {
	*load

	teller    string        // path of the module
	branch    string        // directory of the process (branches.go), or ""
	customers int           // per node
	pause     time.Duration // the longest of a customer between two requests
	dir       string        // for copies of the database
	room      int           // for the history on a voter, in bytes; 0 if that is plenty
	ids       atomic.Int64
	opened    time.Time // for the first time

	// One goroutine at a time uses these fields (restores.go).
	copies    []Copy    // since the last audit
	postponed time.Time // the last moment whose restore has failed during the faults
	outgrown  time.Time // when the history last filled its room

	mu       sync.Mutex // guards the fields below
	orders   []Order    // of the whole storm
	recorded int        // how many of them the history has
}

// open starts a teller on each node. Those of the last round may have moved.
func (b *bank) open(ctx context.Context, within time.Duration) error {
	nodes := b.field.nodes
	err := poll(ctx, within, func() error {
		if phase, err := b.ask(nodes[0], nil, "stop", bankName); phase == Unknown {
			return err
		}
		var started []rig.Instance
		if _, err := b.ask(nodes[0], &started, "run", "--name", bankName, "--count", fmt.Sprint(len(nodes)), "--http", "/bank",
			"--memory", fmt.Sprintf("%dMiB", guestMemory>>20), "--env", "VERSION=0",
			"--capability", "sql=sql:read,sql:write,sql:database:other", b.teller); err != nil {
			return err
		}
		for _, n := range nodes {
			if !slices.ContainsFunc(started, func(i rig.Instance) bool { return i.NodeName == n.Name }) {
				return fmt.Errorf("%s has no teller", n.Name)
			}
		}
		return nil
	})
	if err == nil {
		b.field.history.Add(Event{What: Grouped, Instance: bankName, Size: len(nodes)})
		err = poll(ctx, within, func() error { return b.execute(ctx, nodes[0], bankName, schema) })
	}
	if err == nil {
		err = b.openBranches(ctx, within)
	}
	if err != nil {
		return fmt.Errorf("open the bank: %w", err)
	}
	if b.opened.IsZero() {
		b.opened = time.Now()
	}
	return nil
}

// serve sends orders through all nodes, and restores the bank to earlier moments. It returns a
// function that waits for the last ones.
func (b *bank) serve(ctx context.Context, round int) (stop func()) {
	open, end := context.WithCancel(ctx)
	var customers sync.WaitGroup
	customers.Go(func() { b.keepChurning(open) })
	customers.Go(func() { b.keepRestoring(open, rand.New(rand.NewPCG(b.seed, uint64(round)<<32|0xbc0000))) })
	for n := range b.customers * len(b.field.nodes) {
		random := rand.New(rand.NewPCG(b.seed, uint64(round)<<32|0xba0000|uint64(n)))
		customers.Go(func() {
			for waitUntil(open, time.Now().Add(time.Duration(random.Int64N(int64(b.pause))))) == nil {
				kinds := make([]string, ordersAtOnce)
				for k := range kinds {
					kinds[k] = mix[random.IntN(len(mix))]
				}
				if b.branch != "" && random.IntN(2) == 0 { // on other nodes than the holder
					kinds = []string{read, snapshot}
				}
				_, _ = b.order(ctx, b.field.nodes[n%len(b.field.nodes)], random, kinds...) // the node may be down
			}
		})
	}
	// The customers of a frozen node wait for it, so their orders are older than what it has missed.
	// These give up and ask again, so that it finds recent ones when it wakes up.
	for n, via := range b.field.nodes {
		random := rand.New(rand.NewPCG(b.seed, uint64(round)<<32|0xbb0000|uint64(n)))
		customers.Go(func() {
			for open.Err() == nil {
				hurried, cancel := context.WithTimeout(open, hurry)
				_, _ = b.order(hurried, via, random, read)
				<-hurried.Done()
				cancel()
			}
		})
	}
	return func() {
		end()
		customers.Wait()
	}
}

var mix = []string{single, single, single, immediate, immediate, deferred, abandoned, read, read, read, snapshot}

// order sends orders in one request, and records and returns their outcomes. It returns an error if
// it couldn't send them.
func (b *bank) order(ctx context.Context, via *rig.Node, random *rand.Rand, kinds ...string) ([]Order, error) {
	orders := make([]Order, len(kinds))
	var request strings.Builder
	for n, kind := range kinds {
		o := Order{Kind: kind, Via: via.Name, Transfer: Transfer{ID: b.ids.Add(1)}}
		if !o.reads() {
			o.From, o.To, o.Amount = 1+random.Int64N(accounts), 1+random.Int64N(accounts), 1+random.Int64N(100)
		}
		// Some transactions take their time, so that faults find them open.
		fmt.Fprintln(&request, kind, o.ID, o.From, o.To, o.Amount, max(0, random.IntN(100)-85))
		orders[n] = o
	}
	sent := time.Now()
	path := b.counterFor(via, random, !slices.ContainsFunc(orders, func(o Order) bool { return !o.reads() }))
	answers, err := b.field.post(ctx, via, path, request.String(), len(orders))
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
		return nil, err
	}
	for n := range orders {
		o := &orders[n]
		o.Request, o.Sent, o.Ended = orders[0].ID, sent, time.Now()
		if err != nil {
			o.Phase, o.Error = Unknown, ": "+err.Error()
		} else {
			o.answer(answers[n])
		}
		if o.Kind == abandoned {
			o.Phase = Failed
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.orders = append(b.orders, orders...)
	return orders, nil
}

// answer sets the outcome of an order from a line of the teller.
func (o *Order) answer(line string) {
	var mayHaveCommitted int
	_, err := fmt.Sscan(line, &o.Status, &mayHaveCommitted, &o.Position, &o.Sum, &o.Checksum)
	switch {
	case err == nil && o.Status == 0:
		o.Phase = OK
		return
	case err != nil, mayHaveCommitted == 1 && slices.Contains([]int{timedOut, internalError, interrupted}, o.Status):
		o.Phase = Unknown
	default:
		o.Phase = Failed
	}
	o.Error = ": " + line
}

// execute has a teller run SQL in a database.
func (b *bank) execute(ctx context.Context, via *rig.Node, database, sql string) error {
	answers, err := b.field.post(ctx, via, "/bank?"+database, sql, 1)
	if err == nil && !strings.HasPrefix(answers[0], "0 ") {
		err = errors.New(answers[0])
	}
	return err
}
