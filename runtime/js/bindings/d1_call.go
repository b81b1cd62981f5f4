package bindings

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// The numbers of D1's connections. Those of node:sqlite are between them.
const mainConnection, laneConnections = 1, 1 << 31

// connectionOf returns the number for a lane. The children of a process share its session.
func connectionOf(r *native.Run, lane int) uint32 {
	const lanesOfSeat = 1 << 16
	if r.Process != nil {
		lane += r.Process.Seat * lanesOfSeat
	}
	if lane == 0 {
		return mainConnection
	}
	return laneConnections + uint32(lane)
}

// d1Call is a call of D1.
type d1Call struct {
	provider

	run            *native.Run
	main           *d1Connection
	database, form string
	queries        []query
	onlyReads      bool

	err      error
	failed   int // the index of the query that has the error
	computed time.Duration
	rows     int64 // bytes that are charged for the results
}

var namesTemp = regexp.MustCompile(`(?i)\btemp(orary)?\b`)

// longestExamined limits the statements that are examined, in bytes. That can't yield.
const longestExamined = 16 << 10

// onlyReads reports whether queries change nothing, and would give the same results on another
// connection. It must see all calls in their order.
func (d *d1Connection) onlyReads(r *native.Run, queries []query) bool {
	reads := true
	for _, q := range queries {
		reads = reads && q.job == nil
		for _, text := range q.statements {
			r.Yield()
			word, _ := capability.Keyword(text)
			if word == "CREATE" || word == "PRAGMA" {
				d.private = d.private || len(text) > longestExamined || namesTemp.MatchString(text)
			}
			reads = reads && (word == "SELECT" || word == "WITH" && len(text) <= longestExamined && sqltext.OnlySelects(text))
		}
	}
	return reads && !d.private
}

// do runs the transaction. Its error is a part of the result.
func (d *d1Call) do(ctx context.Context, lane int) (any, error) {
	if d.run.Object != nil {
		defer d.run.Object.LimitQuery().Stop()
	}
	conn, number := d.main, connectionOf(d.run, 0)
	if d.onlyReads && lane > 0 {
		conn, number = &d1Connection{}, connectionOf(d.run, lane)
		defer conn.Close()
	}
	refused := conn.open(ctx, d.provider, d.database, number, d.run.GuestOfSession())
	if d.err = cmp.Or(refused, d.run.AwaitFiles(ctx)); d.err == nil {
		d.transact(ctx, conn)
	}
	return nil, nil
}

func (d *d1Call) transact(ctx context.Context, conn *d1Connection) {
	if conn.buffers = d.run.Buffers; conn.Database == d.main.Database {
		conn.state = d.main.state
	}
	mayWrite := slices.Contains(d.grant.GetPermissions(), capability.SQLWrite)
	for range d1Attempts {
		if d.failed, d.err = conn.transact(ctx, d.queries, mayWrite, d.run.MemoryLimit); !conn.wasRolledBack(d.err) {
			break
		}
	}
	d.computed, d.rows, conn.computed, conn.rows = conn.computed, conn.rows, 0, 0
}

func (d *d1Call) finish(c *native.Call) (any, error) {
	defer c.Buffers.Give(d.rows)
	if c.Charge(d.computed); d.err != nil {
		return native.AsJSON(map[string]any{"error": d1Message(d.err), "failed": d.failed})
	}
	return encodeResults(c.Run, d.queries, d.form)
}
