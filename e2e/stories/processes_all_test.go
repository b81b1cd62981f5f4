//go:build all

package stories

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// processStory is a cluster with e2e/testdata/process. Its steps share it, and build on each
// other's data.
type processStory struct {
	project

	cluster *rig.Cluster
	other   *httptest.Server // its path /wait reports its beginning and its end
	waits   chan struct{}
}

//test:nightly
func TestGoServerIsAProcess(t *testing.T) {
	t.Parallel()
	source, err := filepath.Abs("../testdata/process")
	must(t, err)
	ready := product.Precompiled(t, "run", "--process", source)
	s := &processStory{cluster: ready.Form(t, 3), waits: make(chan struct{}, 2)}
	s.other = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/wait" {
			s.waits <- struct{}{}
			<-r.Context().Done()
			s.waits <- struct{}{}
		}
		fmt.Fprint(w, "reached")
	}))
	t.Cleanup(s.other.Close)
	s.project = project{t, s.cluster.Any(), t.TempDir()}
	s.has("wasmatrix.yaml", fmt.Sprintf(`app: shop
components:
  web: {module: %q, process: true, volume: /, volume-size: 8MiB, http: /, env: {VERSION: $V}, count: "${COUNT:-1}",
    capability: {sql: [sql:read, sql:write], http: [http:request, "http:domain:%s"], tcp: "tcp:connect:%[2]s"}}`,
		source, s.other.Listener.Addr()))
	s.types("V=1 wasmatrix deploy && wasmatrix provider update blob --set bucket_quota=1MiB", 0, "") // not for volumes
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"clients of all nodes meet", s.clientsMeet}, {"no goroutine holds up the others", s.goroutinesGoOn},
		{"the network works within the grants", s.usesNetwork}, {"SQLite is as with the real driver", s.usesSQLite},
		{"a directory moves in and out", s.movesFiles}, {"deploys and drains lose no request", s.isReplaced},
		{"copies share locks, but no mappings", s.hasCopies}, {"it restarts itself", s.restartsItself},
		{"it survives its host", s.survives}, {"it gets new secrets", s.getsSecrets}, {"it is restarted if it hangs", s.hangs},
	} {
		if !t.Run(step.name, func(t *testing.T) {
			host := s.host(t)
			s.t, s.node = t, s.cluster.Nodes()[(slices.Index(s.cluster.Nodes(), host)+1)%3]
			step.run()
		}) {
			s.t = t
			t.Fatal(s.types("wasmatrix logs shop | tail -20", 0, " … "))
		}
	}
}

func (s *processStory) host(t *testing.T) (host *rig.Node) {
	t.Helper()
	rig.Wait(t, "the process to run", patience, func() error {
		all, err := s.node.TryPS("--status", "running")
		if err == nil && len(all) == 1 {
			host = s.cluster.Get(all[0].NodeName)
		}
		return errors.Join(err, rig.Want("the number of copies", len(all), 1))
	})
	return host
}

// answers sends one request, without retries.
func (s *processStory) answers(path, value, want string) {
	s.t.Helper()
	must(s.t, contains(answer(http.Get(ingress(s.node)+path+"?v="+url.QueryEscape(value))), want))
}

// leaving sends a request in the background, until the returned function is called.
func (s *processStory) leaving(path, value string) (leave func()) {
	ctx, leave := context.WithCancel(s.t.Context())
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, ingress(s.node)+path+"?v="+url.QueryEscape(value), http.NoBody)
	must(s.t, err)
	go func() { answer(http.DefaultClient.Do(r)) }()
	return leave
}

func (s *processStory) clientsMeet() {
	t := s.t
	serves(t, s.node, "/", "200 1")
	events, err := http.Get(ingress(s.host(t)) + "/events")
	must(t, err)
	socket, _, err := websocket.Dial(t.Context(), ingress(s.node)+"/socket", nil)
	must(t, err)
	s.answers("/panic", "", "502")
	s.answers("/publish", "news", "200 2")
	line, err := bufio.NewReader(events.Body).ReadString('\n')
	must(t, err)
	_, message, err := socket.Read(t.Context())
	must(t, errors.Join(err, contains(line+"and "+string(message), "news\nand news"), events.Body.Close(), socket.CloseNow()))
	serves(t, s.node, "/publish", "200 0")
}

func (s *processStory) goroutinesGoOn() {
	t := s.t
	leaveStatement := s.leaving("/sql", "SELECT count(*) FROM generate_series(1, 1e15)")
	leaveRequest := s.leaving("/fetch", s.other.URL+"/wait")
	<-s.waits
	prints(t, s.node, "the statement begins", "logs", "shop")
	s.answers("/compute", "", "200 preempted")
	// A preemption made such functions skip the check of their stack, and overwrite other memory.
	s.answers("/frames", "", "200 whole")
	leaveStatement()
	leaveRequest()
	<-s.waits
	prints(t, s.node, "canceled: true", "logs", "shop")

	slow := "SELECT count(*) FROM generate_series(1, 1e15)"
	req, _ := http.NewRequest(http.MethodGet, ingress(s.node)+"/sql?v="+url.QueryEscape(slow), nil)
	req.Header.Set("X-Request-Id", "slow")
	if _, err := (&http.Client{Timeout: 2 * time.Second}).Do(req); err == nil {
		t.Error("an endless statement has ended")
	}
	prints(t, s.node, "generate_series(?, ?)", "logs", "--slow", "shop")
	// The step is the statement if that ends before the request does, and "waiting" otherwise.
	prints(t, s.node, `"steps"`, "logs", "--request", "slow", "shop")
}

func (s *processStory) usesNetwork() {
	t := s.t
	s.answers("/fetch", s.other.URL, "200 reached")
	s.answers("/fetch", "http://localhost:3000/json", "milk")
	s.answers("/fetch", "http://localhost:1/", "the dialer refuses 127.0.0.1:1")
	s.answers("/dial", s.other.Listener.Addr().String(), "reached")
	s.answers("/dial", "localhost:1", "lacks permission")
	s.answers("/dial", "mail.invalid:587", "no grant allows")
	s.answers("/names", "127.0.0.1", "localhost")
	s.answers("/mx", "example.invalid", "no grant allows example.invalid")
	prints(t, s.node, "tcp:connect:localhost:1", "logs", "shop")
	prints(t, s.node, "tcp:connect:mail.invalid:PORT", "logs", "shop")
}

// natively is what the program answers for /drivers with the real driver.
const natively = "2026-03-01 08:00:00 +0900 JST 2026-03-01 00:00:00+01:00 true 8192 error parsing regexp"

func (s *processStory) usesSQLite() {
	for _, name := range []string{"other.db", ":memory:", ":memory:"} {
		s.answers("/drivers", name, natively)
	}
	s.answers("/files/other.db", "", "+01:00ada")
	s.types("wasmatrix sql shop.other.db 'SELECT owner FROM notes'", 0, "ada")
}

func (s *processStory) movesFiles() {
	t := s.t
	large := strings.Repeat(rand.Text(), 100_000)
	must(t, contains(answer(http.Post(ingress(s.node)+"/files/large", "", io.MultiReader(strings.NewReader(large)))),
		"2600000 <nil>"))
	s.has("large", large)
	s.types("wasmatrix volume get shop.web / out && cmp large out/large", 0, "4 files")
	s.types("mv out/copy out/main.db && mv out/large out/moved", 0, "")
	s.types("wasmatrix provider update blob --backend 's3://k:s@media?endpoint=http://127.0.0.1:1'", 1, "volume of shop.web … --yes")
	s.types("wasmatrix volume get shop.web large .", 1, "large exists")
	s.types("wasmatrix volume put shop.web out /", 1, `would replace database "shop" … --yes`)
	s.types("wasmatrix volume put shop.web out /tmp", 1, "is not in the volume")
	s.types("wasmatrix volume put shop.web out /in && wasmatrix volume ls shop.web in", 0, "/in/main.db +database shop.main.db")
	s.answers("/files/in/moved", "", large)
	s.answers("/files/in/main.db", "", "+01:00ada")
	s.types("cat large ./large >twice && wasmatrix volume put shop.web twice /", 1, "quota of 8.0 MiB")
	s.answers("/files/twice", "", "404")
	must(t, contains(answer(http.Post(ingress(s.node)+"/files/twice", "", strings.NewReader(strings.Repeat("x", 3<<20+100_000)))),
		"o space left"))
	must(t, contains(answer(http.Post(ingress(s.node)+"/files/twice", "", strings.NewReader("fits"))), "4 <nil>"))
	s.types("sed 's|volume: /|&data|' wasmatrix.yaml >moved.yaml && V=1 wasmatrix deploy --plan moved.yaml", 0, "keep their paths")
}

func (s *processStory) isReplaced() {
	t := s.t
	events, err := http.Get(ingress(s.node) + "/events")
	must(t, err)
	defer events.Body.Close()
	var clients sync.WaitGroup
	var stored atomic.Int64
	load, stop := context.WithCancel(t.Context())
	defer clients.Wait()
	defer stop()
	for _, n := range s.cluster.Nodes() {
		clients.Go(func() {
			for tick := time.Tick(20 * time.Millisecond); load.Err() == nil && !t.Failed(); <-tick {
				if got := answer(http.Post(ingress(n)+"/insert", "", strings.NewReader("a body"))); got != "200 1" {
					t.Errorf("a request through %s got %s", n.Name, got)
				}
				stored.Add(1)
			}
		})
	}
	polled := make(chan string, 1)
	go func() { polled <- answer(http.Get(ingress(s.node) + "/poll")) }()
	serves(t, s.node, "/listeners", "200 2")
	s.types("V=2 wasmatrix deploy", 0, "")
	serves(t, s.node, "/publish?v=news", "200 1") // the new version has got the poll
	must(t, contains(<-polled, "200 news"))
	s.answers("/", "", "200 2")
	s.types("V=broken wasmatrix deploy", 1, "this version is broken … failed its trial")
	s.answers("/files/stopped", "", "200 1")
	s.types("V=broken "+deployUntried, 1, "this version is broken")
	s.answers("/files/stopped", "", "200 2")
	s.answers("/drivers", "before.db", natively)
	host := s.host(t).Name
	s.types("wasmatrix node drain --timeout 2m "+host+" && wasmatrix node resume "+host, 0, "")
	s.answers("/drivers", "after.db", natively)
	stop()
	clients.Wait()
	s.answers("/query", "", fmt.Sprint("200 ", stored.Load()))
	s.types("wasmatrix operator raft transfer --to "+host, 0, "")
	s.answers("/drivers", "follower.db", natively)
}

func (s *processStory) hasCopies() {
	t := s.t
	s.types("wasmatrix app scale shop.web 2", 0, "")
	const calls = 40
	counted := make(chan string, calls)
	for range calls {
		go func() { counted <- answer(http.Get(ingress(s.node) + "/tally")) }()
	}
	copies, counts := map[string]bool{}, map[string]bool{}
	for range calls {
		words := strings.Fields(<-counted + " ? !")
		copies[words[1]], counts[words[2]] = true, true
	}
	if len(copies) != 2 || len(counts) != calls {
		t.Errorf("the copies %v have counted %v", copies, counts)
	}
	s.answers("/bolt", "", "busy")
	prints(t, s.node, "can't be mapped into memory, as bbolt does", "logs", "shop")
	s.types("wasmatrix app scale shop.web 1", 0, "")
	serves(t, s.node, "/bolt", "200 <nil>")
	s.types("wasmatrix app scale shop.web 2", 1, "has mapped a file of the volume")
	s.types("wasmatrix app restart shop", 0, "")
}

func (s *processStory) restartsItself() {
	t := s.t
	serves(t, s.node, "/sync?v=kept", "200 synced")
	rig.Wait(t, "the version after Exec", patience, func() error { // a slow election restarts the first version
		err := contains(answer(http.Get(ingress(s.node))), "200 again")
		if err != nil {
			answer(http.Get(ingress(s.node) + "/restart?v=again")) // Exec may cut it off
		}
		return err
	})
	prints(t, s.node, "the process restarts itself", "logs", "shop")
	serves(t, s.node, "/files/synced", "200 kept")
}

func (s *processStory) survives() {
	t := s.t
	rig.WaitReady(t, s.cluster.Nodes()...)
	s.answers("/sync", "before", "200 synced")
	frozen := s.host(t)
	frozen.Pause()
	serves(t, s.node, "/files/synced", "200 before")
	serves(t, s.node, "/sync?v=after", "200 synced")
	frozen.Continue()
	serves(t, frozen, "/files/synced", "200 after")
	s.types("wasmatrix volume get shop.web large again && cmp large again", 0, "")
}

func (s *processStory) getsSecrets() {
	t := s.t
	s.types("wasmatrix secret set v three && wasmatrix update --env A=1 --secret VERSION=v shop.web", 0, "")
	s.types("wasmatrix secret set v four", 0, "")
	serves(t, s.node, "/", "200 four")
	s.answers("/files/stopped", "", "200 three")
}

func (s *processStory) hangs() {
	t := s.t
	s.types("wasmatrix update --run-timeout 3s shop.web", 0, "")
	s.answers("/hang", "", "50")
	prints(t, s.node, "it hangs", "ps")
	serves(t, s.node, "/files/synced", "200 after")
}

// The first deploy used to fail if a component was faster than the one that creates the database.
func TestComponentsThatShareADatabaseStartInAnyOrder(t *testing.T) {
	p := newProject(t)
	const component = "{module: a.js, process: true, volume: none, env: {TABLE: $T}, "
	p.has("package.json", "{}", "a.js", `const role = process.argv[2];
		setTimeout(() => {
			const db = new (require('node:sqlite').DatabaseSync)('/shop.db');
			if (role == 'creates') db.exec('CREATE TABLE IF NOT EXISTS t (a)');
			else db.prepare('SELECT * FROM ' + process.env.TABLE).all();
			require('http').createServer((q, r) => r.end(role)).listen(3000);
		}, role == 'creates' ? 2000 : 0)`,
		"wasmatrix.yaml", `app: $APP
components:
  api: `+component+`http: /$APP/api, args: [creates], capability: {sql: [sql:read, sql:write]}}
  reports: `+component+`http: /$APP, args: [reads], capability: {sql: [sql:read]}}
  mailer: `+component+`args: [works], capability: {sql: [sql:read, sql:write]}}`)
	p.types("APP=shop T=t wasmatrix deploy", 0, "Release 1 of shop is running")
	serves(t, p.node, "/shop", "200 reads")
	p.types("wasmatrix status --check", 0, "")
	p.types("APP=typo T=missing wasmatrix deploy", 1, "no such table … release 1 of typo failed")
}
