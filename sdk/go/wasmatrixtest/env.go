//go:build !wasip1

package wasmatrixtest

import (
	"cmp"
	"context"
	"database/sql"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
	"github.com/wasmatrix/wasmatrix/sdk/go/internal/served"
	_ "github.com/wasmatrix/wasmatrix/sdk/go/wasmsql" // for Env.DB
)

// Config describes the instance that a test stands for. The zero value is valid.
type Config struct {
	// Grants are written as for wasmatrix run --capability, such as "sql=sql:read". Each id gets a
	// provider. The default grants the providers sql, kv, blob, queue and messaging, with all
	// permissions except those for other databases, buckets and queues.
	Grants []string
	// Migrations is a directory with SQL files, as in an app file. They are applied to the instance's
	// own database at the provider sql, or else at the only one of that type.
	Migrations string
	// Name is the name of the instance and its app, and so of its own database and bucket. The
	// default is "test".
	Name string
}

var defaultGrants = []string{
	"sql=sql:read,sql:write", "kv=kv:read,kv:write,kv:delete", "messaging=msg:publish,msg:subscribe",
	"blob=blob:read,blob:write,blob:delete", "queue=queue:send",
}

// Env holds the databases, keys and messages of one test.
//
// The test reaches them through [Env.DB], [Env.KV] and [Env.Messaging], with all permissions.
type Env struct {
	t         testing.TB
	providers providers
	host      *host

	serving    sync.Mutex // held during a request
	webSockets webSockets

	started sync.Once // sets server
	server  *httptest.Server
}

// patience limits every wait of a test.
const patience = time.Minute

// Start gives the SDK empty databases, keys and messages until the test ends.
//
// The SDK's calls don't tell from which test they come, so one test at a time has an Env, and Start
// waits for its turn. A parallel test must call t.Parallel before Start. Subtests can share the Env
// of their parent, but can't start another one.
func Start(t testing.TB, cfg Config) *Env {
	t.Helper()
	if cfg.Grants == nil {
		cfg.Grants = defaultGrants
	}
	grants, err := parseGrants(cfg.Grants)
	if err != nil {
		t.Fatalf("wasmatrixtest: %v", err)
	}
	caller := capability.Caller{Name: cmp.Or(cfg.Name, "test")}
	caller.App = caller.Name
	if err := capability.ValidateBucket(caller.Name); err != nil {
		t.Fatalf("wasmatrixtest: the name is also that of a bucket: %v", err)
	}
	end, err := only.begin(t.Name(), patience)
	if err != nil {
		t.Fatalf("wasmatrixtest: %v", err)
	}
	t.Cleanup(end)
	e := &Env{t: t, providers: openProviders(t, grants)}
	e.host = newHost(caller, grants, e.providers)
	t.Cleanup(e.host.close)
	if cfg.Migrations != "" {
		if err := e.migrate(cfg.Migrations); err != nil {
			t.Fatalf("wasmatrixtest: %v", err)
		}
	}
	t.Cleanup(abi.Use(e.host))
	return e
}

// Do passes a request to the handler of wasmhttp.Handle, and returns the response.
func (e *Env) Do(r *http.Request) *httptest.ResponseRecorder {
	e.t.Helper()
	w := httptest.NewRecorder()
	e.ServeHTTP(w, r)
	return w
}

// ServeHTTP passes a request to the handler of wasmhttp.Handle. Like a guest with --http-reuse,
// the handler answers one request at a time. The end of a request rolls back the guest's
// transactions, closes its connections, and ends the subscriptions that it has made meanwhile.
// Like a node, it sends the blobs that responses name, and serves signed URLs.
//
// WebSockets run beside other requests; see [Env.URL]. While there are any, all transactions,
// connections and subscriptions last.
func (e *Env) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	e.t.Helper()
	if served.Handler == nil {
		const message = "wasmatrixtest: there is no handler; call wasmhttp.Handle in an init function"
		e.t.Error(message)
		http.Error(w, message, http.StatusInternalServerError)
		return
	}
	if websocket.Asked(r) {
		e.serveWebSocket(w, r)
		return
	}
	e.withBlobs(w, r, e.handle)
}

func (e *Env) handle(w http.ResponseWriter, r *http.Request) {
	e.serving.Lock()
	defer e.serving.Unlock()
	if e.webSockets.open == 0 {
		defer e.host.endRequest(e.host.guest.LastSubscription())
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	served.Handler.ServeHTTP(w, r.WithContext(ctx))
}

// DB opens a database for the test. It takes the same names as sql.Open, such as "sql" or
// "sql/DATABASE".
func (e *Env) DB(name string) *sql.DB {
	e.t.Helper()
	end := strings.IndexAny(name+"/", "/?")
	db, err := sql.Open("wasmatrix", e.reach(name[:end], capability.TypeSQL)+name[end:])
	if err != nil {
		e.t.Fatalf("wasmatrixtest: %v", err)
	}
	e.t.Cleanup(func() {
		if err := db.Close(); err != nil {
			e.t.Errorf("wasmatrixtest: close database %s: %v", name, err)
		}
	})
	return db
}

// KV returns the instance's own bucket for the test. Its method Bucket reaches all others.
func (e *Env) KV(provider string) wasmatrix.Store {
	e.t.Helper()
	return wasmatrix.KV(e.reach(provider, capability.TypeKV))
}

// Messaging returns a bus for the test. Its subscriptions get a copy of each message, and take none
// from the guest. To reply to the guest's requests, use [Env.Answer].
func (e *Env) Messaging(provider string) wasmatrix.Bus {
	e.t.Helper()
	return wasmatrix.Messaging(e.reach(provider, capability.TypeMessaging))
}

// Answer replies to the requests for a subject until the test ends, in place of another instance.
func (e *Env) Answer(provider, subject string, reply func(request []byte) []byte) {
	e.t.Helper()
	id, other := e.reach(provider, capability.TypeMessaging), e.host.newTester()
	ctx, stop := context.WithCancel(context.Background())
	var answering sync.WaitGroup
	e.t.Cleanup(func() {
		stop()
		answering.Wait()
		other.Close()
	})
	if _, err := other.Subscribe(ctx, id, subject, true); err != nil {
		e.t.Fatalf("wasmatrixtest: answer %s: %v", subject, err)
	}
	answering.Go(func() {
		for ctx.Err() == nil {
			_, m, err := other.Receive(ctx, 0, forever)
			if err == nil && m.Reply != "" {
				err = other.Answer(ctx, reply(m.Data))
			}
			if err != nil && ctx.Err() == nil {
				e.t.Errorf("wasmatrixtest: answer %s: %v", subject, err)
				return
			}
		}
	})
}

// AwaitSubscription waits until the guest has subscribed to a subject, which must be written as in
// its call. Call it before you send messages to a goroutine that has just started.
func (e *Env) AwaitSubscription(subject string) {
	e.t.Helper()
	for timeout := time.After(patience); ; {
		subscribed, changed := e.host.subscribes(subject)
		if subscribed {
			return
		}
		select {
		case <-changed:
		case <-timeout:
			e.t.Fatalf("wasmatrixtest: the guest hasn't subscribed to %q within %s", subject, patience)
		}
	}
}

// reach returns the id with which the test reaches a provider.
func (e *Env) reach(id, providerType string) string {
	e.t.Helper()
	if e.providers[id].providerType != providerType {
		e.t.Fatalf("wasmatrixtest: there is no provider %q of the type %s; add a grant for it to Config.Grants", id, providerType)
	}
	return ofTester + id
}
