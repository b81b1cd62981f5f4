package jsobjects_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func get(t *testing.T, url string) string {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return string(body)
}

// lines gets what scripts print.
type lines chan string

func (l lines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

// Each request is answered when its Worker has noticed the write of an object in one way.
func TestNothingLeavesBeforeTheWritesAreReplicated(t *testing.T) {
	var fetched atomic.Bool
	outside := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fetched.CompareAndSwap(false, r.Method == http.MethodPost)
		fmt.Fprint(w, fetched.Load())
	}))
	defer outside.Close()
	all, providers, written := jstest.OpenObjects(t), jstest.OpenProviders(t, false), make(lines, 100)
	providers.Grants = append(providers.Grants, "http=http:request,http:domain:"+outside.Listener.Addr().String())
	app := all.Bind(jstest.App{Source: "export * from './testdata/outputs.js'; export { default } from './testdata/outputs.js'"})
	app.Session, app.Spec.Stdout, app.Spec.Stderr = providers.Session, written, io.Discard
	app.Spec.Env = map[string]string{"OUTSIDE": outside.URL}
	all.Deploy(t, jstest.Start(t, app), "", app.Spec.Env)
	server, ways := jstest.Serve(t, app), strings.Fields("result error read chunk end frame close auto request key call")
	noticed := make(chan string, len(ways))
	all.Replication.Lock()
	for _, way := range ways {
		go func() { noticed <- get(t, server.URL+"/"+way) }()
	}
	var early string
	for left, quiet := len(ways), (<-chan time.Time)(nil); early == ""; {
		select {
		case <-written:
			if left--; left == 0 {
				quiet = time.After(500 * time.Millisecond)
			}
		case early = <-noticed:
		case <-quiet:
			early = "nothing"
		}
	}
	if all.Replication.Unlock(); early != "nothing" {
		t.Fatal("this has left an object too early:", early)
	}
	for range ways {
		if way := <-noticed; !slices.Contains(ways, way) {
			t.Error(way)
		}
	}
}

// The counter is in memory, so two guests of one object would give the same number twice.
func TestOneGuestRunsThroughDeploysAndAborts(t *testing.T) {
	all := jstest.OpenObjects(t)
	app := all.Bind(jstest.App{Session: jstest.OpenProviders(t, false).Session, Source: `
		export class Tested {
			constructor(ctx) { this.ctx = ctx; this.count = ctx.storage.kv.get('count') ?? 0 }
			async add() {
				await scheduler.wait(1);
				this.ctx.storage.kv.put('count', ++this.count);
				return Math.random() < 0.02 ? this.ctx.abort() : this.count } }
		export default { fetch: async (r, env) => new Response(await env.OBJECTS.getByName('a').add().catch(Object.keys)) }`})
	guests, server := jstest.Start(t, app), jstest.Serve(t, app)
	current, answers := all.Deploy(t, guests, "", nil), make(chan string)
	const clients, calls = 8, 40
	for range clients {
		go func() {
			for range calls {
				answers <- get(t, server.URL)
			}
		}()
	}
	seen := map[string]bool{}
	for n := range clients * calls {
		answer := <-answers
		if _, err := strconv.Atoi(answer); (err != nil || seen[answer]) && answer != "durableObjectReset" && answer != "retryable" {
			t.Errorf("%s is a repetition, or no number", answer)
		}
		if seen[answer] = true; n%20 == 0 {
			next := all.Deploy(t, guests, strconv.Itoa(n), nil)
			all.Withdraw(current)
			current = next
		}
	}
	if len(seen) < calls {
		t.Errorf("only %d calls have succeeded", len(seen))
	}
}

// serveObjects runs a file of testdata, and returns its address.
func serveObjects(t *testing.T, file string) string {
	t.Helper()
	all := jstest.OpenObjects(t)
	app := all.Bind(jstest.App{
		Source:  fmt.Sprintf("export * from %[1]q; export { default } from %[1]q", "./testdata/"+file),
		Session: jstest.OpenProviders(t, false).Session,
	})
	app.Spec.MemoryLimit = 32 << 20
	all.Deploy(t, jstest.Start(t, app), "", nil)
	return jstest.Serve(t, app).URL + "/"
}

// An object told a waiting caller "saved" from within a transaction, which a crash then undid.
func TestAnswersWaitForTheirTransaction(t *testing.T) {
	address := serveObjects(t, "transaction.js")
	for path, want := range map[string]string{
		"result/commit": "saved 1", "result/abort": "failed undefined", "result/rollback": "saved undefined",
		"frame/commit": "saved 1", "frame/abort": "failed undefined",
		"stream/await": "saved 1", "reading/await": "saved undefined",
	} {
		if got := get(t, address+path); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

// An object that had filled its memory stayed full, and failed all later calls.
func TestObjectWithoutMemoryIsReset(t *testing.T) {
	address := serveObjects(t, "memory.js")
	const reset, kept = "reset, 0 in memory, 1 stored", "not reset, 2 in memory, 2 stored"
	for way, want := range map[string]string{
		"buffers": reset, "crumbs": reset, "caught": reset, "local": reset, "timer": reset, "promise": reset,
		"freed": kept, "null": kept,
	} {
		if got := get(t, address+way); got != want {
			t.Errorf("%s: got %q, want %q", way, got, want)
		}
	}
}
