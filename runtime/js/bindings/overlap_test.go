package bindings_test

import (
	"context"
	"crypto/rand"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

// unusedApp returns an app whose first calls get tickets. Apps with the same source share their
// module, and with it the count of quick calls.
func unusedApp() jstest.App { return jstest.App{Source: "globalThis.unique = '" + rand.Text() + "';"} }

// watchedKeys has real keys, and calls a function before each read.
type watchedKeys struct {
	capability.KV

	before func()
}

func (w watchedKeys) Get(ctx context.Context, bucket, key string) (capability.Entry, error) {
	w.before()
	return w.KV.Get(ctx, bucket, key)
}

// Each call had ended before the script could make the next one.
func TestCallsInPromiseAllAreInFlightTogether(t *testing.T) {
	p, all := newProviders(t, true), make(chan struct{})
	var arrived atomic.Int32
	meet := func() {
		if arrived.Add(1) == 6 {
			close(all)
		}
		select {
		case <-all:
		case <-time.After(time.Minute):
			t.Errorf("only %d calls have begun", arrived.Load())
		}
	}
	p.watchSQL(func(*capability.Statement) { meet() })
	p.WrapKV(func(keys capability.KV) capability.KV { return watchedKeys{keys, meet} })
	want(t, p.script(unusedApp())(`return Promise.all([
		env.KV.get('a'), env.BUCKET.get('a'), env.KV.get(['b', 'c']).then((m) => m.size), env.KV.put(crypto.randomUUID(), 'v'),
		env.DB.prepare('SELECT 1 AS n').first('n'), env.DB.prepare('WITH t(n) AS (SELECT 2) SELECT n FROM t').raw()])`),
		"[null,null,2,null,1,[[2]]]")
}

func TestOverlappingCallsKeepTheirOrderAndStack(t *testing.T) {
	p := newProviders(t, true)
	for _, tc := range [][2]string{
		{`const bytes = new Uint8Array([65]); env.KV.put('k', bytes); env.BUCKET.put('k', bytes); bytes[0]++;
			return Promise.all([env.KV.get('k'), env.BUCKET.get('k').then((o) => o.text()), env.KV.delete('k'), env.KV.get('k')])`,
			`["A","A",null,null]`},
		{`const q = (text) => env.DB.prepare(text).first('v'); q('CREATE TABLE t (v)'); q('INSERT INTO t VALUES (5)');
			return Promise.all(['SELECT v FROM t', 'SELECT last_insert_rowid() AS v', 'CREATE TEMP TABLE u AS SELECT 7 AS v',
				'SELECT v FROM u', 'SELECT v FROM u'].map(q))`, "[5,1,null,7,7]"},
		{`function lookUp() { return [env.DB.prepare('SELECT missing').all(), env.KV.get('none')] }
			const [bad, good] = await Promise.allSettled(lookUp()); return [/D1_ERROR.*\n *at lookUp/.test(bad.reason.stack), good.value]`,
			"[true,null]"},
	} {
		want(t, p.script(unusedApp())(tc[0]), tc[1])
	}
}

func TestExitWaitsForWritesWithoutAwait(t *testing.T) {
	p := newProviders(t, false)
	var calls atomic.Int32
	p.WrapKV(func(keys capability.KV) capability.KV { return watchedKeys{keys, func() { calls.Add(1) }} })
	_, output := p.RunProcess(t.Context(), t, jstest.App{
		Source: `import { env } from 'wasmatrix:app'; env.KV.put('k', 'v'); process.exit(0);`,
	})
	if calls.Load() != 1 {
		t.Errorf("the put has not run: %s", output)
	}
}

// watchedQueues has real queues, and shows each job to a function first.
type watchedQueues struct {
	capability.Queues

	before func(*capability.Job)
}

func (w watchedQueues) Send(ctx context.Context, q capability.QueueName, j capability.Job) (string, error) {
	w.before(&j)
	return w.Queues.Send(ctx, q, j)
}

func TestMessagesTravelTogetherInTheirOrder(t *testing.T) {
	t.Parallel()
	for oldLeader, wanted := range map[bool]int32{false: 2, true: 5} { // the first call creates the tables
		p := openProviders(t, true)
		var calls atomic.Int32
		p.WrapQueues(func(queues capability.Queues) capability.Queues {
			return watchedQueues{queues, func(j *capability.Job) {
				if calls.Add(1); oldLeader {
					j.Next = nil
				}
			}}
		})
		want(t, p.script(unusedApp())(`const q = env.QUEUE;
			await Promise.all([q.send(1), q.sendBatch([2, 3, 4].map((body) => ({ body }))), q.send(5)])`), "null")
		var bodies []string
		for _, j := range p.jobs() {
			bodies = append(bodies, j.data)
		}
		if want(t, strings.Join(bodies, ""), "12345"); calls.Load() != wanted {
			t.Errorf("they took %d calls, want %d", calls.Load(), wanted)
		}
	}
}
