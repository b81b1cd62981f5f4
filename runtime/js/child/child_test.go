package child_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/child"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

func limited(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func TestCasesPass(t *testing.T) {
	t.Parallel()
	for file, logged := range map[string]string{
		"processes.js": "", "cluster.js": "", "workers.js": "", "databases.js": "",
		"limits.js": "the process has 16 children and workers, which is the limit; start fewer at once\n" +
			"4096 pipes and connections to children are open, which is the limit: close some\n" +
			"wasmatrix can't start other programs, so the app is told that the shell is missing\n" +
			"wasmatrix can't start other programs, so the app is told that nodemon is missing\n",
	} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			exit, output := jstest.OpenProviders(t, file == "databases.js").RunProcess(limited(t), t, jstest.Project(t, "testdata", file))
			if exit != (runtime.Exit{HasCode: true}) || output != logged+"done\n" {
				t.Errorf("%+v\n%s", exit, output)
			}
		})
	}
}

// forking returns a bundle that runs itself as a child.
func forking(parent, child string) jstest.App {
	return jstest.App{Source: fmt.Sprintf(`import { fork } from 'node:child_process'; import http from 'node:http';
		import { DatabaseSync } from 'node:sqlite';
		process.argv[1] = '/main.js';
		const start = () => fork('/main.js');
		if (process.send) { %s } else { %s }`, child, parent)}
}

func TestBundleStartsOnlyItself(t *testing.T) {
	t.Parallel()
	app := forking(`fork('other.js').on('error', (e) => console.log(e.code)); start().on('message', (m) => console.log(m))`,
		`process.send(42)`)
	_, output := jstest.OpenProviders(t, false).RunProcess(limited(t), t, app)
	const want = "a bundle can start only its own main file, and not /other.js; deploy the app with project\nENOENT\n42\n"
	if output != want {
		t.Errorf("got %q, want %q", output, want)
	}
}

func TestChildrenUseTheFuelOfTheirParentAndEndWithIt(t *testing.T) {
	t.Parallel()
	const fuel = 2_000_000_000
	app := forking(`start(); start().on('exit', () => { for (;;); })`, `console.log('spins'); for (;;);`)
	app.Settings = script.Settings{Process: true, Node: true, NodeTimers: true}
	module := jstest.Compile(t, app)
	engine, _ := jstest.Engine() // Compile has checked it
	var output bytes.Buffer
	spec := runtime.Spec{Process: &runtime.Process{Guest: live.New()}, MemoryLimit: 128 << 20, Fuel: fuel, Stdout: &output}
	guest, err := engine.Instantiate(t.Context(), module, spec)
	if err != nil {
		t.Fatal(err)
	}
	exit := guest.Run(limited(t))
	// Each guest may have begun its last quantum.
	if used := guest.Usage(); !exit.OutOfFuel || used.Fuel < fuel || used.Fuel > fuel+fuel/20 || used.Memory != 0 {
		t.Errorf("got %+v after %+v", exit, used)
	}
	if !strings.Contains(output.String(), "spins") {
		t.Error("no child has started")
	}
}

// lostCommit is an early commit that is never stored.
type lostCommit struct{ made atomic.Bool }

var errLost = errors.New("the commit is lost")

func (c *lostCommit) Unstored() uint64 {
	if c.made.Load() {
		return 1
	}
	return 0
}

func (c *lostCommit) AwaitStored(context.Context, uint64, bool) error { return errLost }

type recorder struct{ *httptest.ResponseRecorder }

func (recorder) Accept() (io.ReadWriteCloser, error) { return nil, http.ErrNotSupported }

func get(ctx context.Context, process *live.Guest, path string) (string, error) {
	w := recorder{httptest.NewRecorder()}
	err := process.Serve(ctx, w, httptest.NewRequestWithContext(ctx, http.MethodGet, path, http.NoBody))
	return w.Body.String(), err
}

// serve runs a process while a client visits it, and returns its output.
func serve(t *testing.T, app jstest.App, gate *capability.Gate, visit func(context.Context, *live.Guest)) string {
	t.Helper()
	ctx, stop := context.WithCancel(limited(t))
	process := &runtime.Process{Guest: live.New()}
	process.Gate, app.Spec.Process = gate, process
	var client sync.WaitGroup
	defer client.Wait()
	defer stop()
	client.Go(func() {
		select {
		case <-process.Listening():
			visit(ctx, process.Guest)
			process.Post(live.Terminate, 0)
		case <-ctx.Done():
			t.Error("the process has not listened")
		}
	})
	_, output := jstest.OpenProviders(t, true).RunProcess(ctx, t, app)
	return output
}

func TestOutputOfAChildWaitsForEarlyCommits(t *testing.T) {
	t.Parallel()
	commit, gate := &lostCommit{}, capability.NewGate(t.Context())
	gate.Commits = commit
	output := serve(t, forking(`start()`, `const db = new DatabaseSync('/shop.db');
		http.createServer((q, r) => {
			try { db.exec('CREATE TABLE told (a)') } catch (error) { console.log(error.message) }
			r.end('told')
		}).listen(8080)`), gate, func(ctx context.Context, process *live.Guest) {
		commit.made.Store(true)
		if body, err := get(ctx, process, "/"); body != "" || err == nil {
			t.Errorf("the client got %q and %v", body, err)
		}
	})
	if !strings.Contains(output, errLost.Error()) {
		t.Errorf("the statement has left: %q", output)
	}
}

// A launcher starts its server as a child, and again when that has ended.
func TestChildGetsTheRequests(t *testing.T) {
	t.Parallel()
	app := forking(`const again = () => start().on('exit', again); again(); process.on('SIGTERM', () => process.exit())`,
		`http.createServer((q, r) => {
			if (q.url == '/exit') process.exit();
			r.end(String(process.pid), () => { while (q.url == '/spin'); })
		}).listen(8080)`)
	serve(t, app, nil, func(ctx context.Context, process *live.Guest) {
		await := func(what string, holds func() bool) {
			for !holds() {
				if !retry.Pause(ctx, time.Millisecond) {
					t.Errorf("it never happens that %s", what)
					return
				}
			}
		}
		answers := func(path, pid string) func() bool {
			return func() bool {
				body, _ := get(ctx, process, path) // no server listens between two children
				return body == pid
			}
		}
		await("the first child answers", answers("/", "2"))
		if _, err := get(ctx, process, "/exit"); err == nil {
			t.Error("an ended child has answered")
		}
		await("the second child answers", answers("/", "3"))
		await("all rest", func() bool { _, rests := process.Rests(); return rests })
		await("the child spins", answers("/spin", "3"))
		await("the node sees that it hangs", func() bool {
			process.Probe()
			retry.Pause(ctx, 10*time.Millisecond)
			return !process.Responds()
		})
		if _, rests := process.Rests(); rests {
			t.Error("the process rests while its child computes")
		}
	})
}

func TestWorkersOfAClusterGetTheRequestsInTurn(t *testing.T) {
	t.Parallel()
	app := jstest.App{Source: `import http from 'node:http';
		const cluster = require('node:cluster');
		process.argv[1] = '/main.js';
		if (cluster.isPrimary) [cluster.fork(), cluster.fork()];
		else http.createServer((q, r) => r.end(String(cluster.worker.id))).listen(8080)`}
	serve(t, app, nil, func(ctx context.Context, process *live.Guest) {
		for ids := ""; !strings.HasSuffix(ids, "1212"); {
			id, err := get(ctx, process, "/")
			if err != nil {
				t.Errorf("after the answers %.100s: %v", ids, err)
				return
			}
			ids += id
		}
	})
}

// The guests of a process have one session, but each has its own transactions.
func TestJobsBelongToTheTransactionsOfTheirOwnGuest(t *testing.T) {
	t.Parallel()
	app := forking(`const child = start();
		child.once('message', async () => {
			const outcome = async (send) => console.log(await Promise.try(send).then(() => 'sent', (error) => error.message));
			await outcome(() => job('mail', 'without a transaction').run());
			child.send('commit soon');
			await outcome(() => env.MAIL.send('after the transaction of the child'));
			db.exec('BEGIN IMMEDIATE');
			child.send('wait for the turn');
			child.once('message', () => setTimeout(async () => {
				await outcome(() => job('mail', 'while the child waits').run());
				db.exec('COMMIT');
				child.disconnect();
			}, 50));
		})`,
		`db.exec('BEGIN IMMEDIATE; CREATE TABLE orders (id)');
		process.send('in a transaction');
		process.on('message', (what) => {
			if (what == 'commit soon') return setTimeout(() => db.exec('COMMIT'), 50);
			process.send('about to wait');
			db.exec('INSERT INTO orders VALUES (1)');
		})`)
	app.Source = `import { env, job } from 'wasmatrix:app';
		const db = new DatabaseSync('/shop.db', { timeout: 60_000 });` + app.Source
	app.Settings.Bindings = []script.Binding{{Name: "MAIL", Kind: script.Queue, Target: "mail"}}
	_, output := jstest.OpenProviders(t, true).RunProcess(limited(t), t, app)
	refusal, rest, _ := strings.Cut(output, "\n")
	if !strings.HasPrefix(refusal, "the guest has 0 open transactions") || rest != strings.Repeat("sent\n", 2) {
		t.Error(output)
	}
}

// heapLog notes the size of Go's heap at each write.
type heapLog []int64

func (l *heapLog) Write(b []byte) (int, error) {
	*l = append(*l, child.HeapBytes())
	return len(b), nil
}

// A parent that never returns to its event loop can have thousands of such children.
func TestEndedChildrenKeepNoMemoryWhileTheirExitWaits(t *testing.T) {
	app := forking(`for (let n = 0; n < 6; n++) {
			const { pid } = start();
			try { for (;;) process.kill(pid, 0) } catch {}
			console.log('ended');
		}`, `try { (function deep() { deep() })() } catch {} process.exit()`)
	app.Settings = script.Settings{Process: true, Node: true, NodeTimers: true}
	module := jstest.Compile(t, app)
	engine, _ := jstest.Engine() // Compile has checked it
	var heap heapLog
	spec := runtime.Spec{Process: &runtime.Process{Guest: live.New()}, MemoryLimit: 128 << 20, Stdout: &heap}
	guest, err := engine.Instantiate(t.Context(), module, spec)
	if err != nil {
		t.Fatal(err)
	}
	if exit := guest.Run(limited(t)); exit != (runtime.Exit{HasCode: true}) || len(heap) != 6 {
		t.Fatalf("got %+v after %d children", exit, len(heap))
	}
	// Each had a call stack of 12 MB. The goroutine of the last one may not have returned yet.
	if grown := heap[5] - heap[1]; grown > 20<<20 {
		t.Errorf("four children have left %d bytes", grown)
	}
}
