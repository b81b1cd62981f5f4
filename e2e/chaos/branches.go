package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// branchShift is how long most transfers go to one branch, so that its loan lasts.
const branchShift = 4 * time.Second

func branchOf(n *rig.Node) string { return "branch-" + n.Name }

// openBranches starts a process with early commits on each node, if the bank has branches. It
// returns an error unless a follower commits with a loan of the writer's turn.
func (b *bank) openBranches(ctx context.Context, within time.Duration) error {
	if b.branch == "" {
		return nil
	}
	for _, n := range b.field.nodes {
		if !b.opened.IsZero() {
			break
		}
		if _, err := n.TryRun("--name", branchOf(n), "--process", "--http", "/"+branchOf(n), "--constraint", "host="+n.Name,
			"--memory", "128MiB", "--env", "VERSION=0", "--timeout", "5m", "--early-commits", "--volume", "none",
			"--capability", "sql=sql:read,sql:write,sql:database:"+bankName, b.branch); err != nil {
			return err
		}
		b.field.history.Add(Event{What: Grouped, Instance: branchOf(n), Size: 1})
	}
	before, random := b.sum(ctx, borrowedMetric), rand.New(rand.NewPCG(b.seed, uint64(b.ids.Load())))
	b.field.logf("  the running nodes have accepted %d transactions from holders of loans, and made %d early commits",
		before, b.sum(ctx, "wasmatrix_sql_early_commits_total"))
	return poll(ctx, within, func() error {
		orders, err := b.order(ctx, b.field.nodes[0], random, immediate)
		if b.sum(ctx, borrowedMetric) <= before {
			return errors.Join(fmt.Errorf("no branch commits with a loan: %v", orders), err)
		}
		return nil
	})
}

const borrowedMetric = "wasmatrix_sql_loan_transactions_total"

// sum adds up a counter of the running nodes.
func (b *bank) sum(ctx context.Context, metric string) (transactions int) {
	for _, n := range b.field.nodes {
		if count, err := b.field.gauge(ctx, n, metric); err == nil {
			transactions += count
		}
	}
	return transactions
}

// counterFor returns the path for a request through a node. Reads go to that node's own guests.
func (b *bank) counterFor(via *rig.Node, random *rand.Rand, onlyReads bool) string {
	if b.branch == "" {
		return "/bank"
	}
	switch nodes, luck := b.field.nodes, random.IntN(40); {
	case luck == 0, onlyReads && luck%2 == 0:
		return "/bank"
	case onlyReads:
		return "/" + branchOf(via)
	default:
		return "/" + branchOf(nodes[time.Now().UnixNano()/int64(branchShift)%int64(len(nodes))])
	}
}
