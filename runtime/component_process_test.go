//go:build all

package runtime

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	blobmemory "github.com/wasmatrix/wasmatrix/store/blob/memory"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// wasiServer is a component that runs as a process.
type wasiServer struct {
	*live.Guest

	t     *testing.T
	said  buffer // by the guest, and about it
	ended chan Exit
}

// launchServer starts a process, which ends with the test.
func launchServer(t *testing.T, e *Engine, m *Module, spec Spec, args ...string) *wasiServer {
	t.Helper()
	if spec.Process == nil {
		spec.Process = &Process{Guest: live.New()}
	}
	if spec.MemoryLimit == 0 {
		spec.MemoryLimit = 64 * mib
	}
	s := &wasiServer{Guest: spec.Process.Guest, t: t, ended: make(chan Exit, 1)}
	spec.Args, spec.Stdout, spec.Stderr = append([]string{"server"}, args...), &s.said, &s.said
	spec.Remark = func(format string, args ...any) { fmt.Fprintf(&s.said, format+"\n", args...) }
	i, err := e.Instantiate(t.Context(), m, spec)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		exit := i.Run(t.Context())
		t.Logf("the process has ended: %+v", exit)
		s.ended <- exit
		s.Close()
	})
	t.Cleanup(running.Wait)
	return s
}

// startServer is like launchServer, and waits until the process listens.
func startServer(t *testing.T, e *Engine, m *Module, spec Spec, args ...string) *wasiServer {
	t.Helper()
	s := launchServer(t, e, m, spec, args...)
	select {
	case <-s.Listening():
	case exit := <-s.ended:
		t.Fatalf("%+v\n%s", exit, &s.said)
	}
	return s
}

func startTestServer(t *testing.T, spec Spec, args ...string) *wasiServer {
	t.Helper()
	e := newEngine(t)
	return startServer(t, e, compile(t, e, guest.Server(t, false)), spec, args...)
}

// switching is the response to a client that may get a WebSocket.
type switching struct {
	http.ResponseWriter

	frames chan net.Conn
}

func (w switching) Accept() (io.ReadWriteCloser, error) {
	near, far := net.Pipe()
	w.frames <- far
	return near, nil
}

// askFrom returns the status and the body of a response, or an error.
func (s *wasiServer) askFrom(ctx context.Context, peer, method, path string) string {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, http.NoBody)
	r.RemoteAddr = peer
	if err := s.Serve(ctx, switching{ResponseWriter: w}, r); err != nil {
		return err.Error()
	}
	return fmt.Sprint(w.Code, " ", w.Body)
}

func (s *wasiServer) ask(path string) string {
	return s.askFrom(s.t.Context(), "192.0.2.1:1", http.MethodGet, path)
}

func (s *wasiServer) answers(path, want string) {
	s.t.Helper()
	if got := s.ask(path); got != want {
		s.t.Errorf("%s: got %.200q, want %.200q\n%s", path, got, want, &s.said)
	}
}

func (s *wasiServer) hasSaid(want string) {
	s.t.Helper()
	if !strings.Contains(s.said.String(), want) {
		s.t.Errorf("got %q, want %q", &s.said, want)
	}
}

// openSockets opens WebSockets until one is refused, but at most so many.
func (s *wasiServer) openSockets(most int) (open []net.Conn, refusal error) {
	var serving sync.WaitGroup
	s.t.Cleanup(func() {
		for _, conn := range open {
			_ = conn.Close() // a pipe can't fail
		}
		serving.Wait()
	})
	w, failed := switching{frames: make(chan net.Conn)}, make(chan error, most)
	for len(open) < most {
		r := httptest.NewRequest(http.MethodGet, "/socket", http.NoBody)
		r.Header.Set("Sec-Websocket-Key", "key")
		serving.Go(func() { failed <- s.Serve(s.t.Context(), switching{httptest.NewRecorder(), w.frames}, r) })
		select {
		case conn := <-w.frames:
			open = append(open, conn)
		case err := <-failed:
			return open, err
		}
	}
	return open, nil
}

func TestRequestsGoToTheSameListenerAsInGo(t *testing.T) {
	for _, c := range []struct {
		port, listens, want string
		unclear             bool
	}{
		{"", "", "8080", false},
		{"81", "", "81", false},
		{"", "3000", "3000", false},
		{"", "6:3000 3000", "3000", false},
		{"", "3000 8080", "8080", false},
		{"", "l:9090 3000", "3000", false},
		{"", "l:3000", "3000", false},
		{"3000", "9090 l:3000", "3000", false},
		{"", "3001 3000", "3001", true},
		{"", "6060 3000", "3000", false},
		{"6060", "6060", "6060", false},
	} {
		s := startTestServer(t, Spec{Env: map[string]string{"PORT": c.port}}, strings.Fields(c.listens)...)
		s.answers("/port", "200 "+c.want)
		if doubt := s.Doubt(); (doubt != nil) != c.unclear {
			t.Errorf("%+v: the doubt is %v", c, doubt)
		}
	}
}

func TestOtherListenerDoesNotInheritTheRequestsOfOneThatIsClosed(t *testing.T) {
	s := startTestServer(t, Spec{}, "3000", "l:9090")
	s.answers("/listen/0/8080", "200 0")
	s.answers("/port", "200 8080")
	s.answers("/unlisten", "200 ")
	s.answers("/port", live.ErrUnseen.Error())
}

// The cases of error-code in WASI 0.2, as testdata/server.c reports them.
const addressNotBindable, addressInUse, connectionRefused = "200 -11", "200 -12", "200 -14"

func TestPortsOfAProcessAreNotThoseOfItsHost(t *testing.T) {
	outside := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "outside") }))
	defer outside.Close()
	_, port, _ := net.SplitHostPort(outside.Listener.Addr().String())
	for grant, want := range map[string]string{
		"kv=kv:read": connectionRefused, "tcp=tcp:connect:127.0.0.1:1": connectionRefused,
		"tcp=tcp:connect:127.0.0.1:" + port: "200 outside",
	} {
		s := startTestServer(t, Spec{Session: newEngines().session(t, "guest", grant)})
		s.answers("/dial/"+port, want)
		s.answers("/listen/127/"+port, "200 0")
		s.answers("/dial/"+port, "200 "+port)
	}
	s := startTestServer(t, Spec{})
	s.answers("/dial/8080", "200 8080")
	s.answers("/dial/8081", connectionRefused)
	s.answers("/listen/127/8080", addressInUse)
	s.answers("/listen/10/8081", addressNotBindable)
	s.hasSaid("the program can't listen on 10.0.0.1; use 0.0.0.0")
}

func TestPeerHasTheFamilyOfItsListener(t *testing.T) {
	four, six := startTestServer(t, Spec{}), startTestServer(t, Spec{}, "6:8080")
	peerOf := func(s *wasiServer, peer string) string { return s.askFrom(t.Context(), peer, http.MethodGet, "/peer") }
	for got, want := range map[string]string{
		peerOf(four, "192.0.2.1:1"): "200 192.0.2.1", peerOf(four, "[::ffff:192.0.2.2]:1"): "200 192.0.2.2",
		peerOf(four, "unknown"): "200 0.0.0.0", peerOf(six, "192.0.2.1:1"): "200 6 ffff 201",
		peerOf(six, "[2001:db8::7]:1"): "200 6 0 7",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	one, other := peerOf(four, "[2001:db8::1]:1"), peerOf(four, "[2001:db8::2]:1")
	if first, err := strconv.Atoi(one[4:7]); err != nil || first < 240 || one == other {
		t.Errorf("clients with IPv6 are %q and %q", one, other)
	}
}

func TestTenThousandWebSocketsStayOpen(t *testing.T) {
	const many = 10_000
	s := startTestServer(t, Spec{})
	open, err := s.openSockets(many)
	if err != nil {
		t.Fatalf("after %d: %v\n%s", len(open), err, &s.said)
	}
	for n := 0; n < many; n += 101 {
		sent, got := fmt.Sprintf("%5d", n), make([]byte, 5)
		_, unsent := io.WriteString(open[n], sent)
		if _, err := io.ReadFull(open[n], got); err != nil || unsent != nil || string(got) != sent {
			t.Fatalf("socket %d returned %q: %v, %v", n, got, unsent, err)
		}
	}
}

func TestServerOfWASI3GetsRequests(t *testing.T) {
	e := newEngine(t)
	s := startServer(t, e, compile(t, e, guest.ComponentC(t, "testdata/components/server3.c")), Spec{MemoryLimit: 96 * mib})
	const many = 3000 // other guests have room for fewer than 1,000
	if open, err := s.openSockets(many); err != nil {
		t.Fatalf("after %d: %v\n%s", len(open), err, &s.said)
	}
	s.answers("/", "200 "+strings.Repeat("3", 100_000))
	s.Post(live.Terminate, 0)
	if exit := <-s.ended; exit != (Exit{HasCode: true, Code: 143}) {
		t.Errorf("%+v", exit)
	}
}

func TestProcessThatIsShortOfMemoryRefusesWebSocketsAndLives(t *testing.T) {
	e := newEngine(t)
	for _, c := range []struct{ path, answer string }{
		{guest.Server(t, false), "200 8080"},
		{guest.ComponentC(t, "testdata/components/server3.c"), "200 " + strings.Repeat("3", 100_000)},
	} {
		s := startServer(t, e, compile(t, e, c.path), Spec{MemoryLimit: 8 * mib})
		open, err := s.openSockets(5000)
		if !errors.Is(err, live.ErrFull) || len(open) < live.FewClients {
			t.Errorf("after %d: %v", len(open), err)
		}
		s.answers("/port", c.answer)
	}
}

func TestBuffersOfTheLoopbackCountAgainstTheMemory(t *testing.T) {
	const limit = 32 * mib
	s := startTestServer(t, Spec{MemoryLimit: limit})
	filled, err := strconv.Atoi(strings.TrimPrefix(s.ask("/fill"), "200 "))
	if err != nil || filled < limit/2 || filled > limit {
		t.Errorf("the guest has buffered %d bytes: %v", filled, err)
	}
	s.hasSaid("the program can't open another socket, because it is short of memory")
	s.answers("/allocate/8", "200 1") // it has closed them
	if created, _ := strconv.Atoi(strings.TrimPrefix(s.ask("/sockets"), "200 ")); created < 1000 || created > limit/2048 {
		t.Errorf("the guest has created %d sockets", created)
	}
	s.answers("/allocate/8", "200 0")
}

func TestSocketsOfAProcessAreLimited(t *testing.T) {
	s := startTestServer(t, Spec{MemoryLimit: 256 * mib})
	s.answers("/sockets", "200 22046")
	s.hasSaid("it has 22048, which is the limit")
	s.answers("/port", "200 8080")
	if got := s.askFrom(t.Context(), "192.0.2.2:1", http.MethodGet, "/port"); got != live.ErrUnseen.Error() {
		t.Errorf("another client got %q", got)
	}
}

func TestProcessRestsBetweenRequestsAndEndsAtSIGTERM(t *testing.T) {
	s := startTestServer(t, Spec{})
	s.answers("/port", "200 8080")
	s.Probe()
	for tick := time.Tick(time.Millisecond); ; <-tick {
		if _, rests := s.Rests(); rests && s.Responds() || t.Failed() {
			break
		}
	}
	s.Post(live.Terminate, 0)
	if exit := <-s.ended; exit != (Exit{HasCode: true, Code: 143}) {
		t.Errorf("%+v", exit)
	}
}

func TestLogNamesTheTrapsOfTokio(t *testing.T) {
	for words, want := range map[string]string{
		"OS can't spawn worker thread: Not supported (os error 58)": threadAdvice + "\n", "failed to spawn thread": threadAdvice + "\n",
		"Failed building the Runtime": threadAdvice + "\n", "index out of bounds": "",
	} {
		s := startTestServer(t, Spec{Env: map[string]string{"LAST_WORDS": words}})
		s.ask("/abort")
		if exit := <-s.ended; exit.Trap == "" || s.said.String() != words+want {
			t.Errorf("%+v after %q", exit, &s.said)
		}
	}
	s := startTestServer(t, Spec{Env: map[string]string{"DROPS": "1"}})
	s.answers("/port", live.ErrUnseen.Error())
	s.hasSaid("tokio does that if it was built with Rust before 1.97")
}

func TestServerWithoutProcessGetsAdvice(t *testing.T) {
	e := newEngine(t)
	for _, path := range []string{guest.Server(t, false), guest.ComponentC(t, "testdata/components/server3.c")} {
		var advice string
		exit, _ := run(t, e, compile(t, e, path), Spec{Remark: func(text string, _ ...any) { advice = text }})
		wasm := string(contentOf(t, path))
		what, err := Describe(strings.NewReader(wasm), int64(len(wasm)))
		if exit.Code != 1 || !strings.Contains(advice, "add `process: true`") || err != nil || !what.MayListen {
			t.Errorf("%+v, %q; %+v, %v", exit, advice, what, err)
		}
	}
	for path, want := range map[string]string{
		guest.C(t, "testdata/sleep.c"):                       "build the module for WASI 0.2",
		guest.ComponentC(t, "testdata/components/handler.c"): "run it without --process",
	} {
		m := compile(t, e, path)
		m.command = nil // the adapter gives each component one
		if err := m.CheckProcess(true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", path, err)
		}
	}
	err := compile(t, e, guest.Server(t, false)).CheckProcess(false)
	if err == nil || !strings.Contains(err.Error(), "wasi_process") {
		t.Errorf("a spec that older nodes could get: %v", err)
	}
}

// stalledProcess returns a process with a volume at /data, which stores nothing until store is
// called.
func stalledProcess(t *testing.T) (p *Process, store func()) {
	t.Helper()
	databases, writer := sqltest.Open(t), volume.NewWriter()
	connect := func() volume.Run {
		c := databases.Connect("volume", false)
		t.Cleanup(c.Close)
		return c.Run
	}
	untaken := writer.Take(t.Context(), connect())
	v, err := volume.Open(t.Context(), volume.Config{
		Read: connect(), Write: connect(), Blobs: new(blobmemory.Blobs), Bucket: "b", Writer: writer, Quota: 100 * mib, Explain: t.Logf,
	})
	if err != nil || untaken != nil {
		t.Fatal(err, untaken)
	}
	p = &Process{Guest: live.New(), Disk: files.Disk{Volume: v, Path: "/data", Explain: t.Logf}}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	return p, func() { running.Go(func() { _ = v.Run(t.Context()) }) } // syncs return its error
}

// waitsFor checks that a function returns only after release was called, and returns its result.
func waitsFor(t *testing.T, release func(), do func() string) string {
	t.Helper()
	result := make(chan string, 1)
	go func() { result <- do() }()
	select {
	case got := <-result:
		t.Errorf("got %q too early", got)
		release()
		return got
	case <-time.After(300 * time.Millisecond):
	}
	release()
	return <-result
}

func TestSyncsAndAppendsOfAComponentWaitForItsVolume(t *testing.T) {
	for _, path := range []string{"/sync/data/file", "/append/data/log"} {
		p, store := stalledProcess(t)
		if p.Gate = capability.NewGate(t.Context()); strings.HasPrefix(path, "/append") {
			p.Gate.Changes = p.Disk.Volume.(*volume.Volume)
		}
		s := startTestServer(t, Spec{Process: p})
		if got := waitsFor(t, store, func() string { return s.askFrom(t.Context(), "", http.MethodPost, path) }); got != "200 " {
			t.Errorf("%s: %q", path, got)
		}
	}
}

func TestRowsAndJobsOfAComponentWaitForItsClosedFiles(t *testing.T) {
	e := newEngine(t)
	eval, sends := guest.AsyncQuickJS(t, "testdata/sql/spin/eval"), guest.ComponentC(t, "testdata/queue/component.c")
	for _, c := range [][2]string{
		{eval, `sqlite3.Connection.open('default').execute('CREATE TABLE t (n)', [])`},
		{eval, `await all(sqlite3.Connection.open('default').executeAsync('CREATE TABLE t (n)', []))`},
		{sends},
	} {
		p, store := stalledProcess(t)
		p.Disk.Volume.Link(files.VolumeRoot, "photos", p.Disk.Volume.Create(files.Directory, ""))
		session := withSQL(sqltest.Open(t)).session(t, "guest", mayWrite, "queue=queue:send")
		s := launchServer(t, e, compile(t, e, c[0]), Spec{Process: p, Session: session, MemoryLimit: 256 * mib}, c[1])
		if exit := waitsFor(t, store, func() string { return (<-s.ended).Trap }); exit != "" {
			t.Errorf("%s\n%s", exit, &s.said)
		}
	}
}

// heldCommits is an early commit that is stored when the channel is closed.
type heldCommits chan struct{}

func (heldCommits) Unstored() uint64 { return 1 }

func (c heldCommits) AwaitStored(context.Context, uint64, bool) error {
	<-c
	return nil
}

func TestAllThatAComponentSendsWaitsAtTheGate(t *testing.T) {
	e, echo := newEngine(t), serveTCP(t, true)
	host := strings.TrimPrefix(newServer(t).URL, "http://")
	eval := guest.AsyncQuickJS(t, "testdata/sql/spin/eval")
	for _, c := range []struct {
		path string
		args []string
	}{
		{guest.ComponentC(t, "testdata/components/fetch.c"), []string{"PUT", host, "/echo", "x"}},
		{guest.ComponentC(t, "testdata/components/sockets.c"), nil},
		{guest.ComponentC(t, "testdata/components/services.c"), nil},
		{eval, []string{`kv2.Store.open('default').set('key', [1])`}},
		{eval, []string{`sqlite3.Connection.open('default').execute('SELECT 1', [])`}},
	} {
		held, p := make(heldCommits), &Process{Guest: live.New()}
		session := withSQL(sqltest.Open(t)).session(t, "guest", append([]string{mayWrite, echo.grant()}, everything...)...)
		p.Gate = capability.NewGate(t.Context())
		p.Gate.Commits, session.Gate = held, p.Gate
		spec := Spec{Process: p, Session: session, MemoryLimit: 256 * mib, Env: map[string]string{"PORT": echo.port}}
		s := launchServer(t, e, compile(t, e, c.path), spec, c.args...)
		exit := waitsFor(t, func() { close(held) }, func() string { return fmt.Sprint(<-s.ended) })
		if exit != fmt.Sprint(Exit{HasCode: true}) {
			t.Errorf("%s %q: %s\n%s", c.path, c.args, exit, &s.said)
		}
	}
}
