//go:build all

package agent

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	"github.com/wasmatrix/wasmatrix/store/blob/memory"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// evaluates is a server that answers with the value of its query.
const evaluates = `globalThis.fs = process.getBuiltinModule('fs'); if (fs.existsSync('/data')) process.chdir('/data');
process.on('SIGTERM', () => { console.log('SIGTERM'); process.exit() });
process.getBuiltinModule('http').createServer(async (q, r) =>
	r.end(String(await (0, eval)(decodeURIComponent(q.url.slice(2)))))).listen(1)`

// stores are the providers for a volume.
type stores struct {
	noProviders
	capability.SQL

	blobs memory.Blobs
	hangs atomic.Pointer[chan struct{}] // statements wait for it, whatever their context says

	external atomic.Bool                     // the databases pass for PostgreSQL
	request  atomic.Pointer[context.Context] // of the guest's last HTTP request
}

func (s *stores) Do(ctx context.Context, _ *capability.HTTPRequest) (*capability.HTTPResponse, error) {
	s.request.Store(&ctx)
	return nil, capability.ErrUnsent
}

type postgres struct{ capability.SQL }

func (postgres) Dialect() capability.Dialect { return capability.Postgres }

func (s *stores) Find(c capability.Call) (any, error) {
	if c.Grant.GetProviderType() == capability.TypeBlob {
		return &s.blobs, nil
	}
	if c.Grant.GetProviderType() == capability.TypeHTTP {
		return s, nil
	}
	if hangs := s.hangs.Load(); hangs != nil {
		<-*hangs
	}
	if s.external.Load() {
		return postgres{s.SQL}, nil
	}
	return s.SQL, nil
}

func (s *stores) hang() (mend func()) {
	hangs := make(chan struct{})
	s.hangs.Store(&hangs)
	return func() { close(hangs) }
}

// leased is a real process with a volume. The test plays its leader.
type leased struct {
	*host

	id     string
	stores *stores
}

func (p leased) start(t *testing.T, change func(*pb.InstanceSpec)) leased {
	t.Helper()
	p, err := p.launch(t, evaluates, change)
	p.must(err)
	p.answers("globalThis.kept = 'kept'", "kept")
	return p
}

// launch runs a script as a process, and returns the outcome of its start.
func (p leased) launch(t *testing.T, source string, change func(*pb.InstanceSpec)) (leased, error) {
	t.Helper()
	p.host = new(*p.host)
	p.t, p.id = t, newID()
	module, err := (&script.Script{
		Source: []byte(source), Settings: script.Settings{Process: true, Node: true, NodeTimers: true},
	}).Module()
	p.must(err)
	s := withPolicy(spec(p.push(module)), always, 0, minBackoff)
	s.Process, s.OnPartition, s.Http = true, pb.OnPartition_ON_PARTITION_STOP, []*pb.HTTPRoute{{Path: "/"}}
	s.MemoryLimitBytes, s.Volume, s.VolumeBytes = 128<<20, "/data", 1<<20
	change(s)
	started := make(chan error, 1)
	go func() {
		_, err := p.host.start(s, p.id, 1)
		started <- err
	}()
	p.until("the start", func() bool {
		p.contact.granted(time.Now(), time.Hour, []string{p.id})
		return len(started) > 0
	})
	if err := <-started; err != nil {
		return p, err
	}
	i := p.find(p.id)
	t.Cleanup(func() {
		i.stop(errStopped)
		<-i.done
	})
	return p, nil
}

func (p leased) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p leased) until(what string, holds func() bool) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), 5*time.Minute)
	defer cancel()
	for !holds() {
		if !retry.Pause(ctx, 5*time.Millisecond) {
			p.t.Fatalf("waited for %s; the log has %q", what, p.lines())
		}
	}
}

func (p leased) lines() []string { return p.logs(&pb.StreamLogsRequest{InstanceId: p.id}) }

func (p leased) ask(method, code string) (string, error) {
	w := httptest.NewRecorder()
	err := p.Serve(p.id, w, httptest.NewRequestWithContext(p.t.Context(), method, "/?"+url.PathEscape(code), http.NoBody))
	return w.Body.String(), err
}

// answers repeats a request as the ingress does, and clears the process whenever it asks.
func (p leased) answers(code, want string) {
	p.t.Helper()
	var got string
	var err error
	p.until("an answer", func() bool {
		p.contact.granted(time.Now(), time.Hour, []string{p.id})
		got, err = p.ask(http.MethodPost, code)
		return rpc.CodeOf(err) != rpc.InstanceNotFound && rpc.CodeOf(err) != rpc.Timeout // some tests have a short --run-timeout
	})
	if err != nil || got != want {
		p.t.Fatalf("%s: got %q, %v; want %q; the log has %q", code, got, err, want, p.lines())
	}
}

// begin sends a request that ends when the guest calls the function with the name of its method.
func (p leased) begin(method string) <-chan error {
	ended := make(chan error, 1)
	go func() {
		_, err := p.ask(method, strings.ReplaceAll("new Promise((end) => { globalThis.$ = end; console.log('$') })", "$", method))
		ended <- err
	}()
	p.waitForLine(p.id, method)
	return ended
}

// lapse lets the lease run out, and returns when the process asks for clearance.
func (p leased) lapse() {
	i := p.find(p.id)
	p.until("the end of the start", func() bool {
		p.contact.mu.Lock()
		defer p.contact.mu.Unlock()
		return p.contact.runs[i].suspend != nil
	})
	p.expire()
}

// expire is like lapse, also for a process that is never suspended.
func (p leased) expire() {
	i := p.find(p.id)
	p.contact.mu.Lock()
	p.contact.until = time.Now()
	p.contact.runs[i].gate.OpenUntil(p.contact.until)
	p.contact.mu.Unlock()
	p.contact.expire()
	p.until("the request for clearance", func() bool { return p.contact.waited(p.id, time.Now()) })
}

func (p leased) takeVolume() {
	conn := p.stores.Connect(capability.VolumeOf("actor"), false)
	defer conn.Close()
	p.must(volume.NewWriter().Take(p.t.Context(), conn.Run))
}

// nodeForProcesses returns a node on which a test can start processes.
func nodeForProcesses(t *testing.T) leased {
	t.Helper()
	node := leased{stores: &stores{SQL: sqltest.Open(t)}}
	node.host = newHost(t, "n1", nil, func(c *Config) { c.Providers = node.stores })
	return node
}

func TestStartTimeoutLimitsListeningAndTheCheck(t *testing.T) {
	t.Parallel()
	node := nodeForProcesses(t)
	for _, source := range []string{
		"setInterval(() => {}, 1000)",
		"process.getBuiltinModule('http').createServer((q, r) => r.writeHead(503).end()).listen(1)",
	} {
		_, err := node.launch(t, source, func(s *pb.InstanceSpec) { s.HttpCheck, s.StartTimeout = "/", durationpb.New(time.Second) })
		if err == nil || !strings.Contains(err.Error(), "within 1s") || !strings.Contains(err.Error(), "raise --start-timeout") {
			t.Errorf("%s: got %v", source, err)
		}
	}
}

func TestProcessWithTwoPublicServersNeedsPORT(t *testing.T) {
	t.Parallel()
	node := nodeForProcesses(t)
	const source = "for (const port of [9090, 3000]) process.getBuiltinModule('http').createServer((q, r) => r.end()).listen(port)"
	_, err := node.launch(t, source, func(*pb.InstanceSpec) {})
	if err == nil || !strings.Contains(err.Error(), "ports 9090 and 3000") || !strings.Contains(err.Error(), "variable PORT") {
		t.Errorf("got %v", err)
	}
	if _, err := node.launch(t, source, func(s *pb.InstanceSpec) { s.Env = map[string]string{"PORT": "3000"} }); err != nil {
		t.Error(err)
	}
	if _, err := node.launch(t, source, func(s *pb.InstanceSpec) { s.HasServed = true }); err != nil {
		t.Error(err)
	}
}

func TestProcessGetsItsStopSignal(t *testing.T) {
	t.Parallel()
	p := nodeForProcesses(t).start(t, func(s *pb.InstanceSpec) { s.StopSignal = "SIGUSR2" })
	p.answers("!process.on('SIGUSR2', (name) => { console.log(name); process.exit() })", "false")
	i := p.find(p.id)
	i.stop(errStopped)
	<-i.done
	if got := strings.Join(p.lines(), " "); !strings.Contains(got, "SIGUSR2") || strings.Contains(got, "SIGTERM") {
		t.Errorf("the log has %q", got)
	}
}

func TestProcessGetsItsTimeToExit(t *testing.T) {
	t.Parallel()
	var stops sync.WaitGroup // they only wait, so they needn't take turns as parallel tests do
	for name, c := range map[string]struct {
		timeout, needed, ofNode time.Duration
		want                    string
	}{
		"shorter":         {time.Second, time.Hour, 0, "killed, because it has not exited within 1s after SIGTERM"},
		"longer":          {time.Minute, 11 * time.Second, 0, "saved"},
		"node has time":   {time.Minute, 11 * time.Second, time.Hour, "saved"},
		"node has little": {fact.LongestStop, time.Hour, leaveWithin, "killed, because its node is shutting down"},
	} {
		stops.Go(func() {
			t.Run(name, func(t *testing.T) {
				p := nodeForProcesses(t).start(t, func(s *pb.InstanceSpec) { s.StopTimeout = durationpb.New(c.timeout) })
				const saves = "!process.removeAllListeners('SIGTERM')" +
					".on('SIGTERM', () => setTimeout(() => process.exit(console.log('saved')), %d))"
				p.answers(fmt.Sprintf(saves, c.needed.Milliseconds()), "false")
				i := p.find(p.id)
				if c.ofNode > 0 {
					ctx, cancel := context.WithTimeout(t.Context(), c.ofNode)
					defer cancel()
					p.StopAll(ctx)
				}
				i.stop(errStopped)
				<-i.done
				if got := strings.Join(p.lines(), " "); !strings.Contains(got, c.want) {
					t.Errorf("the log has %q", got)
				}
			})
		})
	}
	stops.Wait()
}

func TestProcessBehindItsGate(t *testing.T) {
	t.Parallel()
	node := nodeForProcesses(t)
	for name, run := range map[string]func(leased){
		"it continues with its memory and requests":  leased.continues,
		"it starts anew after another writer":        leased.startsAnew,
		"it notices another writer while it is idle": leased.noticesWriter,
		"a hold kills it while its disk hangs":       leased.isHeld,
		"responses wait for files, but not for logs": leased.awaitsFiles,
		"a file that is not stored gets no success":  leased.losesFile,
	} {
		t.Run(name, func(t *testing.T) { run(node.start(t, func(*pb.InstanceSpec) {})) })
	}
	t.Run("its timers and health checks rest", func(t *testing.T) {
		node.start(t, func(s *pb.InstanceSpec) { s.HttpCheck, s.RunTimeout = "/", durationpb.New(3*time.Second) }).rests()
	})
	t.Run("parts of files are stored in time", func(t *testing.T) { node.start(t, func(*pb.InstanceSpec) {}).storesParts() })
	t.Run("health checks wait for no file", func(t *testing.T) {
		p := node.start(t, func(*pb.InstanceSpec) {})
		defer p.stores.hang()()
		i := p.find(p.id)
		_, err := p.handlers.try(i, i.requests.Load(), "/?fs.writeFileSync('checked','')")
		p.must(err)
	})
	t.Run("retries find the gate", func(t *testing.T) {
		p := node.start(t, func(s *pb.InstanceSpec) {
			s.Grants = []*pb.Grant{{CapabilityId: "http", ProviderType: capability.TypeHTTP, Permissions: []string{capability.HTTPAsk}}}
		})
		p.answers("fetch('http://any.test').catch(() => 'failed')", "failed")
		p.lapse()
		ctx, cancel := context.WithCancel(*p.stores.request.Load())
		cancel() // so a closed gate refuses at once
		if retry.Pass(ctx) == nil {
			t.Error("a provider may retry during the suspension")
		}
	})
	t.Run("a writer of PostgreSQL starts anew", func(t *testing.T) {
		node.stores.external.Store(true)
		p := node.start(t, func(s *pb.InstanceSpec) {
			s.Volume, s.VolumeBytes = "", 0
			s.Grants = []*pb.Grant{{CapabilityId: "sql", ProviderType: capability.TypeSQL, Permissions: []string{capability.SQLWrite}}}
		})
		p.expire()
		p.answers("globalThis.kept", "undefined")
	})
}

func (p leased) continues() {
	inFlight := p.begin(http.MethodPost)
	for range 2 {
		p.lapse()
		p.contact.granted(time.Now(), time.Hour, nil)
		if _, err := p.ask(http.MethodPost, "kept = 'seen'"); rpc.CodeOf(err) != rpc.InstanceNotFound {
			p.t.Fatalf("before the clearance, a request got %v", err)
		}
		p.answers("globalThis.kept", "kept")
	}
	p.answers("POST()", "undefined")
	p.must(<-inFlight)
}

func (p leased) startsAnew() {
	p.lapse()
	p.takeVolume()
	p.answers("globalThis.kept", "undefined")
}

func (p leased) noticesWriter() {
	p.takeVolume()
	p.until("the end of the run", func() bool {
		got, err := p.ask(http.MethodGet, "globalThis.kept")
		return err != nil || got != "kept"
	})
	p.answers("globalThis.kept", "undefined")
}

func (p leased) isHeld() {
	get, post, held := p.begin(http.MethodGet), p.begin(http.MethodPost), make(chan error)
	mend := p.stores.hang()
	p.lapse()
	p.contact.granted(time.Now(), time.Hour, []string{p.id})
	go func() { held <- p.contact.hold(p.t.Context(), p.find(p.id)) }()
	if get, post := <-get, <-post; rpc.CodeOf(get) != rpc.InstanceNotFound || rpc.CodeOf(post) != rpc.Internal {
		p.t.Errorf("only the GET may be repeated, but it got %v, and the POST %v", get, post)
	}
	mend()
	p.must(<-held)
	if slices.ContainsFunc(p.lines(), func(line string) bool { return strings.Contains(line, "SIGTERM") }) {
		p.t.Errorf("the process got time to exit: %q", p.lines())
	}
}

func (p leased) rests() {
	p.answers(`var last = Date.now(), gap = 0, tick = () => { gap = Math.max(gap, Date.now() - last); last = Date.now() };
		!setInterval(tick, 20)`, "false")
	p.lapse()
	retry.Pause(p.t.Context(), failedChecks*time.Second+time.Second/2) // the length of the outage
	p.answers("globalThis.kept && (tick(), gap > 2000)", "true")
}

func (p leased) awaitsFiles() {
	conn := p.stores.Connect(capability.VolumeOf("actor"), true)
	defer conn.Close()
	for _, step := range [][2]string{
		{"fs.writeFileSync('a', 'one')", "a:3"},
		{"fs.promises.writeFile('a', 'longer')", "a:6"},
		{"new Promise((end) => fs.createWriteStream('a').on('finish', end).end('four'))", "a:4"},
		{"fs.renameSync('a', 'b')", "b:4"},
		{"fs.truncateSync('b', 1)", "b:1"},
		{"fs.appendFileSync('b', Buffer.alloc(20000))", "b:20001"},
		{"fs.unlinkSync('b')", ""},
		{"fs.mkdirSync('d')", "d:0"},
		{"fs.writeFileSync('log', '')", "d:0,log:0"},
		{"fs.appendFileSync('log', 'first')", "d:0,log:5"},
	} {
		p.answers(step[0], "undefined")
		r, err := conn.Run(p.t.Context(), capability.Statement{
			Text: "SELECT group_concat(name || ':' || size ORDER BY name) FROM names JOIN files USING (file)",
		})
		p.must(err)
		if stored, _, _ := r.Rows.Next(); string(stored.Bytes) != step[1] {
			p.t.Errorf("after %s, the database has %q, want %q", step[0], stored.Bytes, step[1])
		}
	}
	defer p.stores.hang()()
	if got, err := p.ask(http.MethodGet, "fs.writeSync(fs.openSync('open', 'w'), 'part')"); got != "4" {
		p.t.Errorf("a reader that writes to an open file got %q, %v", got, err)
	}
	if got, err := p.ask(http.MethodGet, "fs.appendFileSync('log', ' second'), fs.readFileSync('log')"); got != "first second" {
		p.t.Errorf("a reader that writes a log got %q, %v", got, err)
	}
}

func (p leased) storesParts() {
	conn := p.stores.Connect(capability.VolumeOf("actor"), true)
	defer conn.Close()
	want := func(size int64, after string) {
		r, err := conn.Run(p.t.Context(), capability.Statement{
			Text: "SELECT size FROM names JOIN files USING (file) WHERE name = 'parts'",
		})
		p.must(err)
		if stored, _, _ := r.Rows.Next(); stored.Int != size {
			p.t.Errorf("after %s, the database has %d bytes, want %d", after, stored.Int, size)
		}
	}
	size := int64(0)
	for _, method := range []string{http.MethodPut, http.MethodPatch, http.MethodPost, http.MethodDelete} {
		for _, code := range []string{"fs.appendFileSync('parts', 'x')", "fs.writeSync(fs.openSync('parts', 'a'), 'x')"} {
			_, err := p.ask(method, code)
			p.must(err)
			size++
			want(size, method+" with "+code)
		}
	}
	_, err := p.ask(http.MethodGet, "fs.writeSync(fs.openSync('parts', 'a'), 'x')")
	p.must(err)
	p.lapse()
	want(size+1, "the request for clearance")
}

func (p leased) losesFile() {
	p.takeVolume()
	if _, err := p.ask(http.MethodPut, "fs.writeFileSync('lost', 'upload')"); err == nil {
		p.t.Error("the client got a response")
	}
}
