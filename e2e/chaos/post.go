package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// Problems with jobs.
const (
	LostJob    = "an acknowledged job has not run"
	UndoneJob  = "a job has run although its transaction was not committed"
	PostClosed = "the queue doesn't work after the faults"
)

const (
	// postName is the name of the senders, and so of their database and their queue.
	postName    = "post"
	courierName = "courier"
	// lettersEvery is the longest pause of a sender.
	lettersEvery = 300 * time.Millisecond
)

// How a job is sent: see testdata/courier.c.
const (
	sentAlone  = "alone"
	committed  = "commit"
	rolledBack = "rollback"
)

// Letter is a job that a guest was asked to send.
type Letter struct {
	ID, How      string
	Acknowledged bool
}

// post sends jobs through all nodes, on their own and in transactions. Workers record them.
type post struct {
	*run

	mu      sync.Mutex // guards letters
	letters []Letter   // of the whole storm
}

// open starts the senders and the workers.
func (p *post) open(ctx context.Context) error {
	count := len(p.field.nodes)
	err := p.insist(ctx, "sql", postName, "CREATE TABLE IF NOT EXISTS letters (id); CREATE TABLE IF NOT EXISTS delivered (id)")
	if err == nil { // the first job creates the table that audit reads
		err = p.field.nodes[0].CLI("queue", "send", postName, "first").Err()
	}
	for name, flags := range map[string]string{
		postName:    "--http /post --capability queue=queue:send --capability sql=sql:read,sql:write",
		courierName: "--queue post --concurrency 2 --attempts 1000 --backoff 1ms --capability sql=sql:read,sql:write,sql:database:post",
	} {
		if err == nil {
			_, err = p.field.nodes[0].TryRun(append(strings.Fields(flags), "--name", name, "--count", fmt.Sprint(count),
				"--memory", fmt.Sprintf("%dMiB", guestMemory>>20), "--env", "VERSION=0", p.Courier)...)
			p.field.history.Add(Event{What: Grouped, Instance: name, Size: count})
		}
	}
	return err
}

// during sends jobs until ctx ends, and waits for the last ones. p may be nil.
func (p *post) during(ctx context.Context, round int) {
	if p == nil {
		return
	}
	var senders sync.WaitGroup
	defer senders.Wait()
	for n, via := range p.field.nodes {
		random := rand.New(rand.NewPCG(p.Seed, uint64(round)<<32|0xd10000|uint64(n)))
		senders.Go(func() {
			for waitUntil(ctx, time.Now().Add(time.Duration(random.Int64N(int64(lettersEvery))))) == nil {
				l := Letter{ID: fmt.Sprintf("%016x", random.Uint64()), How: []string{sentAlone, committed, rolledBack}[random.IntN(3)]}
				call, cancel := context.WithTimeout(context.WithoutCancel(ctx), clerkPatience)
				answers, err := p.field.post(call, via, "/"+postName, l.How+" "+l.ID, 1)
				cancel()
				l.Acknowledged = err == nil && answers[0] == "0"
				p.mu.Lock()
				p.letters = append(p.letters, l)
				p.mu.Unlock()
			}
		})
	}
}

// audit waits until the queue is empty, and returns the violations.
func (p *post) audit(ctx context.Context) []Violation {
	// One statement sees one state, also if an unanswered request commits late.
	const tables = "SELECT (SELECT count(*) || '' FROM wasmatrix_jobs), " +
		"(SELECT coalesce(group_concat(id, ' '), '') FROM letters), (SELECT coalesce(group_concat(id, ' '), '') FROM delivered)"
	var result struct{ Rows [1][3]string }
	err := poll(ctx, p.SettlesWithin, func() error {
		if _, err := p.load.ask(p.field.nodes[0], &result, "sql", postName, tables); err != nil || result.Rows[0][0] == "0" {
			return err
		}
		return fmt.Errorf("%s jobs are left", result.Rows[0][0])
	})
	if err != nil {
		return []Violation{{Problem: PostClosed, Details: err.Error()}}
	}
	delivered := strings.Fields(result.Rows[0][2])
	found := CheckLetters(p.letters, strings.Fields(result.Rows[0][1]), delivered)
	runs := len(delivered)
	slices.Sort(delivered)
	p.field.logf("  %d jobs were asked for, and %d have run, in %d runs", len(p.letters), len(slices.Compact(delivered)), runs)
	return found
}

// CheckLetters compares the jobs that were sent with the ids of the committed transactions, and
// with those of the jobs that have run. The queue must be empty.
func CheckLetters(letters []Letter, commits, delivered []string) (found []Violation) {
	set := func(ids []string) map[string]bool {
		all := map[string]bool{}
		for _, id := range ids {
			all[id] = true
		}
		return all
	}
	isCommitted, hasRun := set(commits), set(delivered)
	for _, l := range letters {
		details := fmt.Sprintf("%+v; its row exists: %t", l, isCommitted[l.ID])
		switch {
		case hasRun[l.ID] && (l.How == rolledBack || l.How == committed && !isCommitted[l.ID]):
			found = append(found, Violation{Problem: UndoneJob, Instance: l.ID, Details: details})
		case !hasRun[l.ID] && (isCommitted[l.ID] || l.Acknowledged && l.How != rolledBack):
			found = append(found, Violation{Problem: LostJob, Instance: l.ID, Details: details})
		}
	}
	return found
}
