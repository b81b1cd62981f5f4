package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const (
	// restoreEvery is the longest pause between two restores during the faults.
	restoreEvery = 3 * time.Second
	// churnEvery is the time between two writes of churn.
	churnEvery = time.Second
	// recentOrders is how many of the last orders get half of all restores.
	recentOrders = 200
)

// churn adds 2 MB to Raft's log, and little to the history. After a few of these, the voters write
// the history to files and drop the log, from which they could otherwise build it again.
const churn = `CREATE TABLE IF NOT EXISTS churn (turn, noise);
	WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up WHERE n < 500)
		INSERT INTO churn SELECT 2, randomblob(3900) FROM up WHERE NOT EXISTS (SELECT 1 FROM churn);
	UPDATE churn SET turn = 5 - turn`

// verdicts are parts of the errors of a restore that no fault justifies for a while.
var verdicts = []string{tooEarly, "didn't exist", "differs from", "malformed", "the file is damaged"}

// keepChurning writes churn until ctx ends.
func (b *bank) keepChurning(ctx context.Context) {
	for n := 0; waitUntil(ctx, time.Now().Add(churnEvery)) == nil; n++ {
		_ = b.execute(ctx, b.field.nodes[n%len(b.field.nodes)], "other", churn) // the node may be down
	}
}

// keepRestoring restores the bank to random moments until ctx ends.
func (b *bank) keepRestoring(ctx context.Context, random *rand.Rand) {
	for waitUntil(ctx, time.Now().Add(time.Duration(random.Int64N(int64(restoreEvery))))) == nil {
		at := b.moment(random)
		if c, err := b.restore(b.field.nodes[random.IntN(len(b.field.nodes))], at); err == nil {
			b.copies = append(b.copies, c)
		} else {
			b.postponed = at
		}
	}
}

// restoreAfterFaults restores the bank to its opening, which needs all of the history, to a random
// moment, and to the last one that has failed during the faults.
func (b *bank) restoreAfterFaults(ctx context.Context, within time.Duration) {
	random := rand.New(rand.NewPCG(b.seed, uint64(b.ids.Load())))
	moments := slices.DeleteFunc([]time.Time{b.opened, b.moment(random), b.postponed}, time.Time.IsZero)
	copies := make([]Copy, len(moments))
	var work sync.WaitGroup
	for n, at := range moments {
		via := b.field.nodes[random.IntN(len(b.field.nodes))]
		work.Go(func() {
			if err := poll(ctx, within, func() (err error) {
				copies[n], err = b.restore(via, at)
				return err
			}); err != nil {
				copies[n] = Copy{At: at, Error: err.Error()}
			}
		})
	}
	work.Wait()
	b.copies, b.postponed = append(b.copies, copies...), time.Time{}
}

// moment returns a time just before or just after an order, since an error shows there first.
func (b *bank) moment(random *rand.Rand) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	orders := b.orders
	if len(orders) == 0 {
		return b.opened
	}
	if random.IntN(2) == 0 {
		orders = last(orders, recentOrders)
	}
	o := orders[random.IntN(len(orders))]
	return []time.Time{o.Sent.Add(-1), o.Ended.Add(1)}[random.IntN(2)]
}

// restore restores the bank into a new database, reads that and deletes it. It returns an error if
// another attempt may work.
func (b *bank) restore(via *rig.Node, at time.Time) (c Copy, err error) {
	c.At = at
	name, to := fmt.Sprint("copy-", b.ids.Add(1)), at.UTC().Format(time.RFC3339Nano)
	end := b.field.history.Invoke(Event{What: Restore, Via: via.Name, Instance: name, Moment: at})
	phase, err := b.ask(via, nil, "sql", "--restore", bankName, "--to", to, "--as", name)
	end(phase, "", err)
	if err != nil {
		says := func(part string) bool { return strings.Contains(err.Error(), part) }
		if c.Error = err.Error(); slices.ContainsFunc(verdicts, says) && !says(voterSilent) {
			return c, nil
		}
		return c, err
	}
	path := filepath.Join(b.dir, name+".db")
	if _, err := b.ask(via, nil, "sql", "--dump", name, path); err != nil {
		return c, err
	}
	_, _ = b.ask(via, nil, "sql", "--delete", "--yes", name) // one that stays does no harm
	if c.Books, err = readBooks(path); err != nil {
		c.Error = fmt.Sprintf("%s: %v", path, err)
		return c, nil
	}
	return c, os.Remove(path)
}

// checkCopies returns the violations in the copies since the last call.
func (b *bank) checkCopies(ctx context.Context, books Books) (found []Violation) {
	excuses := excusesOf(b.field.history.Events(), b.orders, b.field.voters)
	if b.room > 0 && b.field.most(ctx, "wasmatrix_sql_history_bytes") > b.room*3/4 {
		b.outgrown = time.Now()
	}
	if b.outgrown.After(excuses.GoneBefore) {
		excuses.GoneBefore = b.outgrown
	}
	whole := 0
	for _, c := range b.copies {
		if found = append(found, CheckCopy(b.orders, books, c, excuses)...); c.Error == "" {
			whole++
		}
	}
	b.field.logf("  %d of %d restores gave a copy; a follower has answered up to %d reads since its start",
		whole, len(b.copies), b.field.most(ctx, "wasmatrix_sql_follower_reads_total"))
	b.copies = nil
	return found
}

// provokeHistory writes until each voter has a file of the history with transfers, so that the
// first round has one to damage.
func (b *bank) provokeHistory(ctx context.Context, within time.Duration) error {
	if err := b.works(ctx, within); err != nil {
		return err
	}
	return poll(ctx, within, func() error {
		for _, n := range b.field.voting(ctx) {
			if pickFile(rand.New(rand.NewPCG(0, 0)), pathsOf(n, DatabaseHistory)) == "" {
				return errors.Join(fmt.Errorf("%s has no %s", n.Name, DatabaseHistory), b.execute(ctx, n, "other", churn))
			}
		}
		return nil
	})
}
