package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs/memdb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/queue"
	sql "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

const (
	ledgerName = "ledger"
	// The table head repeats the last entry in another block, so a mixture of two states shows.
	ledgerSchema = `BEGIN;
		CREATE TABLE entries (position INTEGER PRIMARY KEY, id UNIQUE, padding);
		CREATE TABLE head (position, padding);
		CREATE TRIGGER advance AFTER INSERT ON entries BEGIN
			UPDATE head SET position = position + 1, padding = zeroblob(new.padding);
		END;
		INSERT INTO head VALUES (0, NULL); INSERT INTO entries VALUES (1, 0, 0); COMMIT`
	appendEntry = "INSERT INTO entries (id, padding) VALUES (?, ?) RETURNING position, id, position"
	lastEntry   = "SELECT position, id, (SELECT position FROM head) FROM entries ORDER BY position DESC LIMIT 1"
)

var (
	ledgerQueue = capability.QueueName{Database: ledgerName, Name: "jobs"}
	volumeName  = capability.VolumeOf(ledgerName)
)

// loans is the load for the loans of the writer's turn. A process appends to a ledger and reads it,
// and moves from host to host. Other guests, a queue and restores compete with it.
type loans struct {
	sim    *sim
	ledger ledger

	home      atomic.Pointer[host] // of the process
	writer    atomic.Uint32        // the last copy of the process that is known to have taken over
	borrowed  atomic.Int64         // writes that a holder has acknowledged
	restoring chan struct{}        // full during a restore or an audit
}

func newLoans(s *sim) *loans {
	return &loans{sim: s, ledger: ledger{ids: map[int64]int64{}, absent: map[int64]string{}}, restoring: make(chan struct{}, 1)}
}

// run runs all clients until ctx ends.
func (l *loans) run(ctx context.Context) {
	if err := l.create(ctx); err != nil {
		l.sim.violate("create the ledger: %w", err)
		return
	}
	var clients sync.WaitGroup
	defer clients.Wait()
	repeat := func(pause time.Duration, what string, do func(context.Context) error) {
		clients.Go(func() {
			for retry.Pause(ctx, rand.N(pause)) {
				if err := do(ctx); err != nil && !errors.Is(err, errDown) {
					l.sim.violate("%s: %w", what, err)
				}
			}
		})
	}
	repeat(20*second, "write of another guest", func(ctx context.Context) error { return l.visit(ctx, l.write) })
	for range 2 {
		repeat(second, "read of another guest", func(ctx context.Context) error { return l.visit(ctx, l.read) })
	}
	repeat(2*second, "dump", l.dump)
	repeat(10*second, "job", l.work)
	repeat(40*second, "restore", l.restore)
	for writer := uint32(1); ctx.Err() == nil; writer++ {
		if _, err := l.execute(ctx, volumeName, fmt.Sprint("PRAGMA user_version = ", writer)); err != nil {
			l.sim.violate("take the volume: %w", err)
		}
		h := l.anyHost()
		for try := 0; try < 3 && h.leads(raftgroup.Databases); try++ {
			h = l.anyHost()
		}
		l.writer.Store(writer)
		l.home.Store(h)
		l.sim.note("%s: copy %d of the process", h.nodeID(), writer)
		clients.Go(func() { l.runProcess(ctx, h, writer) })
		retry.Pause(ctx, rand.N(80*second))
	}
}

// create creates the ledger, with the tables for jobs. No restore goes back further.
func (l *loans) create(ctx context.Context) error {
	if _, err := l.execute(ctx, ledgerName, ledgerSchema); err != nil {
		return err
	}
	first := capability.Job{ID: uuid.NewString(), Data: []byte("0 1 0")}
	return l.sim.onLeader(ctx, raftgroup.Databases, func(ctx context.Context, n *node) error {
		_, err := n.queues.Provider(queue.Quota{Bytes: leaderQuota}).Send(ctx, ledgerQueue, first)
		return againIf(ctx, errors.Is(err, sql.ErrAgain), err)
	})
}

// action makes some calls. It returns an error if their results are wrong.
type action func(context.Context, *guest) error

func (l *loans) anyHost() *host { return l.sim.hosts[rand.IntN(len(l.sim.hosts))] }

// runProcess runs a copy of the process. Half of the copies commit early.
func (l *loans) runProcess(ctx context.Context, h *host, writer uint32) {
	process := guest{sim: l.sim, process: true, fence: sql.Fence{Database: volumeName, Writer: writer}}
	if rand.IntN(2) == 0 {
		process.early = newEarlyProcess(l.sim, process.fence)
		defer func() { _ = process.early.commits.Close(ctx) }() // nobody was told of lost ones
	}
	var connections sync.WaitGroup
	defer connections.Wait()
	for _, do := range []action{l.write, l.write, l.read, l.read} {
		connections.Go(func() { l.keepServing(ctx, h, process, do) })
	}
}

// keepServing is a connection of the process. It goes on for a moment after it was replaced.
func (l *loans) keepServing(ctx context.Context, h *host, process guest, do action) {
	writer, pause := process.fence.Writer, second/2
	if process.early != nil {
		pause = second / 5
	}
	for l.writer.Load() == writer && process.early.lives() && retry.Pause(ctx, second/10) {
		err := h.use(ctx, func(ctx context.Context, n *node) (err error) {
			g := new(process)
			g.node = n
			for count := 0; count < 20 && err == nil && g.early.lives() && retry.Pause(ctx, rand.N(pause)); count++ {
				if err = do(ctx, g); err == nil && g.borrowed && rand.IntN(40) == 0 { // binds it to the holder
					_, err = g.do(ctx, "CREATE TEMP TABLE IF NOT EXISTS notes (text)")
					err = unexpected(ctx, err)
				}
			}
			g.close()
			return cmp.Or(err, g.tellAll(ctx))
		})
		if err != nil && !errors.Is(err, errDown) {
			l.sim.violate("copy %d of the process on %s: %w", writer, h.nodeID(), err)
		}
	}
}

// visit acts as another guest on any host. Some are processes, too.
func (l *loans) visit(ctx context.Context, do action) error {
	return l.anyHost().use(ctx, func(ctx context.Context, n *node) error {
		g := &guest{sim: l.sim, node: n, process: rand.IntN(2) == 0}
		defer g.close()
		return do(ctx, g)
	})
}

// write appends an entry. A few take several entries of the log, or exceed the quota.
func (l *loans) write(ctx context.Context, g *guest) error {
	began, id, padding := g.early.knowing(l.ledger.now()), l.ledger.newID(), rand.Int64N(9000)
	switch rand.IntN(150) {
	case 0, 1:
		padding = 300 << 10
	case 2:
		padding = 2 * leaderQuota
	case 3, 4, 5:
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, rand.N(second/10))
		defer cancel()
	}
	var (
		r   capability.Result
		err error
	)
	writer := l.writer.Load()
	if begin := []string{"", "", "BEGIN", "BEGIN IMMEDIATE"}[rand.IntN(4)]; begin == "" {
		r, err = g.do(ctx, appendEntry, id, padding)
	} else if r, err = l.prepare(ctx, g, begin, id, padding); err == nil {
		writer = l.writer.Load()
		_, err = g.do(ctx, "COMMIT")
	}
	if err != nil {
		if g.close(); ctx.Err() == nil && !hasStatus(err, capability.Timeout) {
			l.ledger.failed(id, err)
		}
		return unexpected(ctx, err)
	}
	g.early.wrote(began, numbersOf(r)[0])
	began.newest++
	borrowed := g.borrowed
	return g.tell(ctx, func() error {
		switch {
		case g.fence.Writer != 0 && g.fence.Writer < writer:
			return fmt.Errorf("it has committed after copy %d had taken over", writer)
		case padding > leaderQuota:
			return errors.New("it has exceeded the quota")
		case borrowed:
			l.borrowed.Add(1)
		}
		return l.judge(began, r)
	})
}

// prepare makes a transaction up to its commit. Some send a job, and some take their time.
func (l *loans) prepare(ctx context.Context, g *guest, begin string, id, padding int64) (r capability.Result, err error) {
	era := l.ledger.now().era
	for _, text := range []string{begin, lastEntry} {
		if _, err := g.do(ctx, text); err != nil {
			return r, err
		}
	}
	if r, err = g.do(ctx, appendEntry, id, padding); err != nil {
		return r, err
	}
	switch n := rand.IntN(100); {
	case n < 5:
		job := capability.Job{ID: uuid.NewString(), Data: fmt.Append(nil, era, numbersOf(r)[0], id)}
		run := func(s capability.Statement) (capability.Result, error) { return g.run(ctx, s) }
		_, err = queue.Insert(run, ledgerQueue, job, queue.Quota{Bytes: leaderQuota})
	case n < 30:
		retry.Pause(ctx, rand.N(second/2))
	case n < 32:
		retry.Pause(ctx, rand.N(2*guestPatience))
	}
	return r, err
}

// read reads the last entry, alone or in a transaction.
func (l *loans) read(ctx context.Context, g *guest) error {
	texts := []string{lastEntry}
	switch n := rand.IntN(10); {
	case n < 2:
		texts = []string{"BEGIN", lastEntry, "COMMIT"}
	case n < 3 && g.fence.Writer != 0:
		texts = []string{"BEGIN IMMEDIATE", lastEntry, "COMMIT"}
	}
	began, last := g.early.knowing(l.ledger.now()), capability.Result{}
	for _, text := range texts {
		r, err := g.do(ctx, text)
		if err != nil {
			g.close()
			return unexpected(ctx, err)
		}
		if text == lastEntry {
			last = r
		}
	}
	return g.tell(ctx, func() error { return l.judge(began, last) })
}

// judge checks a row with a position, an id and the position of the head.
func (l *loans) judge(began moment, r capability.Result) error {
	row := numbersOf(r)
	if len(row) != 3 || row[0] != row[2] {
		return fmt.Errorf("the last entry and the head are %v", row)
	}
	return l.ledger.saw(began, entry{row[0], row[1]})
}

// dump reads the last entry from a dump.
func (l *loans) dump(ctx context.Context) error {
	began := l.ledger.now()
	return l.sim.onLeader(ctx, raftgroup.Databases, func(ctx context.Context, n *node) error {
		file, _, err := n.databases.Dump(ctx, capability.TypeSQL, ledgerName)
		if err != nil {
			return errors.Join(errAgain, err)
		}
		defer file.Close()
		content, err := io.ReadAll(file)
		if err != nil {
			return errors.Join(errAgain, err)
		}
		e, err := lastEntryIn(content)
		if err != nil {
			return err
		}
		return l.ledger.saw(began, e)
	})
}

func lastEntryIn(content []byte) (entry, error) {
	name := uuid.NewString()
	memdb.Create(name, content)
	defer memdb.Delete(name)
	db, err := sqlite3.Open("file:/" + name + "?vfs=memdb")
	if err != nil {
		return entry{}, err
	}
	defer db.Close()
	row, _, err := db.Prepare(lastEntry)
	if err != nil {
		return entry{}, err
	}
	defer row.Close()
	row.Step()
	return entry{row.ColumnInt64(0), row.ColumnInt64(1)}, row.Err()
}

// work takes jobs from the dispatcher, and finishes them. The entry of each must exist.
func (l *loans) work(ctx context.Context) error {
	return l.sim.onLeader(ctx, raftgroup.Databases, func(ctx context.Context, n *node) error {
		claimed, err := n.queues.Claim(ctx, ledgerQueue, &pb.ClaimJobs{Worker: "worker", Concurrency: 100})
		report := &pb.ReportJobs{Worker: "worker"}
		for _, job := range claimed.GetJobs() {
			var (
				sent moment
				e    entry
			)
			_, malformed := fmt.Sscan(string(job.GetData()), &sent.era, &e.position, &e.id)
			if err := errors.Join(malformed, l.ledger.saw(sent, e)); err != nil {
				return err
			}
			of := &pb.JobAttempt{Id: job.GetId(), Attempt: job.GetAttempt()}
			report.Outcomes = append(report.Outcomes, &pb.JobOutcome{Of: of, Result: pb.JobOutcome_RESULT_SUCCEEDED})
		}
		if err == nil {
			_, err = n.queues.Report(ctx, ledgerQueue, report)
		}
		return unexpected(ctx, err)
	})
}

// restore undoes the last writes.
func (l *loans) restore(ctx context.Context) error {
	l.restoring <- struct{}{}
	defer func() { <-l.restoring }()
	kept := l.ledger.now()
	retry.Pause(ctx, second/10)
	r := sql.Restore{Provider: capability.TypeSQL, Name: ledgerName, Target: ledgerName, At: time.Now(), Quota: 2 * leaderQuota}
	r.ID = newCall().ID
	retry.Pause(ctx, second/10)
	firstUndone := l.ledger.newID()
	retry.Pause(ctx, 2*second)
	end := l.ledger.beginRestore(kept, firstUndone)
	err := l.sim.onLeader(ctx, raftgroup.Databases, func(ctx context.Context, n *node) error {
		_, err := n.databases.Restore(ctx, r)
		return againIf(ctx, !hasStatus(err, capability.InvalidRequest), err)
	})
	l.sim.note("restore to position %d or later: %v", kept.newest, err)
	if end(err == nil); err != nil && strings.Contains(err.Error(), "reaches back only") { // a fault has cut the history
		return nil
	}
	return err
}

// audit waits until a holder has committed again, and checks all entries.
func (l *loans) audit(ctx context.Context) error {
	from := l.borrowed.Load()
	if err := l.sim.until(ctx, func(context.Context) error {
		if l.borrowed.Load() < from+5 {
			return errors.New("no holder of a loan commits")
		}
		return nil
	}); err != nil {
		return err
	}
	return l.checkAll(ctx)
}

func (l *loans) checkAll(ctx context.Context) error {
	l.restoring <- struct{}{}
	defer func() { <-l.restoring }()
	if said, err := l.execute(ctx, ledgerName, "PRAGMA integrity_check"); string(said) != "ok" {
		return errors.Join(fmt.Errorf("the ledger's integrity is %q", said), err)
	}
	all, err := l.execute(ctx, ledgerName, "SELECT group_concat(position || ' ' || id) FROM entries")
	for row := range strings.SplitSeq(string(all), ",") {
		var e entry
		_, malformed := fmt.Sscan(row, &e.position, &e.id)
		err = cmp.Or(err, malformed, l.ledger.saw(moment{era: l.ledger.now().era}, e))
	}
	return err
}

// execute runs a text on the leader, and returns the first value of its result.
func (l *loans) execute(ctx context.Context, name, text string) (value []byte, err error) {
	call := newCall()
	err = l.sim.onLeader(ctx, raftgroup.Databases, func(ctx context.Context, n *node) (err error) {
		value, err = database{name}.run(ctx, n, call, text)
		return err
	})
	return value, err
}

// unexpected returns an error unless faults, other writers or the quota explain it.
func unexpected(ctx context.Context, err error) error {
	if ctx.Err() == nil && (hasStatus(err, capability.InvalidRequest) || hasStatus(err, capability.Internal)) {
		return err
	}
	return nil
}

func numbersOf(r capability.Result) (all []int64) {
	for value := range r.Rows.All() {
		all = append(all, value.Int)
	}
	return all
}
