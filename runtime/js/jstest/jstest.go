package jstest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	esbuild "github.com/evanw/esbuild/pkg/api"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/quickjs"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// App is a script under test.
type App struct {
	// Source is a module in JavaScript or TypeScript. Its imports are bundled from Dir.
	Source string
	Dir    string // the default is the working directory
	// Script replaces Source and Settings, if the test has bundled the app itself.
	Script   *script.Script
	Settings script.Settings
	Imported []script.File
	// Spec is that of each guest. The memory limit is 128 MiB by default, and the output goes to
	// the test's log.
	Spec runtime.Spec
	// Session returns the session for a run. It may be nil.
	Session func() *capability.Session
}

// Engine returns the engine of all tests in the process. They share the compiled code with other
// processes, in the user's cache. Two variables select the older engine for JavaScript, and very
// frequent collections.
var Engine = sync.OnceValues(func() (*runtime.Engine, error) {
	if os.Getenv("WASMATRIX_TEST_OLDER_ENGINE") != "" {
		quickjs.Used = quickjs.Older
	}
	quickjs.Stress = os.Getenv("WASMATRIX_TEST_COLLECT_OFTEN") != ""
	var cfg runtime.Config
	if cache, err := os.UserCacheDir(); err == nil {
		cfg.CacheDir = filepath.Join(cache, "wasmatrix-jstest")
	}
	return runtime.New(context.Background(), cfg)
})

// Compile returns the module of an app.
func Compile(t testing.TB, app App) *runtime.Module {
	t.Helper()
	s := app.Script
	if s == nil {
		s = bundle(t, app)
	}
	module, err := s.Module()
	must(t, err)
	engine, err := Engine()
	must(t, err)
	hash := fmt.Sprintf("%x", sha256.Sum256(module))
	m, err := engine.Compile(t.Context(), hash, func(context.Context) ([]byte, error) { return module, nil })
	must(t, err)
	t.Cleanup(m.Release)
	return m
}

//go:embed assert.js
var assertions string

func bundle(t testing.TB, app App) *script.Script {
	t.Helper()
	dir, err := filepath.Abs(app.Dir)
	must(t, err)
	built := esbuild.Build(esbuild.BuildOptions{
		Stdin:  &esbuild.StdinOptions{Contents: app.Source, ResolveDir: dir, Sourcefile: "index.ts", Loader: esbuild.LoaderTS},
		Bundle: true, Format: esbuild.FormatESModule, Target: esbuild.ES2024, AbsWorkingDir: dir, Outfile: "app.js",
		Sourcemap: esbuild.SourceMapExternal, Conditions: []string{"workerd", "worker"}, LogLevel: esbuild.LogLevelSilent,
		Plugins: []esbuild.Plugin{{Name: "jstest", Setup: func(b esbuild.PluginBuild) {
			b.OnResolve(esbuild.OnResolveOptions{Filter: "^(jstest$|node:|cloudflare:|wasmatrix:)"}, resolveBuiltIn)
			b.OnLoad(esbuild.OnLoadOptions{Filter: ".", Namespace: "builtin"}, loadBuiltIn)
		}}},
	})
	if len(built.Errors) > 0 {
		t.Fatal(esbuild.FormatMessages(built.Errors, esbuild.FormatMessagesOptions{}))
	}
	return &script.Script{
		SourceMap: built.OutputFiles[0].Contents, Source: built.OutputFiles[1].Contents, Settings: app.Settings, Imported: app.Imported,
	}
}

func resolveBuiltIn(a esbuild.OnResolveArgs) (esbuild.OnResolveResult, error) {
	return esbuild.OnResolveResult{Path: a.Path, Namespace: "builtin"}, nil
}

func loadBuiltIn(a esbuild.OnLoadArgs) (esbuild.OnLoadResult, error) {
	if a.Path == "jstest" {
		return esbuild.OnLoadResult{Contents: &assertions}, nil
	}
	source := fmt.Sprintf("module.exports = globalThis[Symbol.for('wasmatrix.module')](%q)", a.Path)
	return esbuild.OnLoadResult{Contents: &source}, nil
}

// Guests runs an app as a node does: it loads the app once, and each run gets a fresh guest.
type Guests struct {
	app  App
	pool *runtime.Pool
}

// Start loads an app.
func Start(t testing.TB, app App) *Guests {
	t.Helper()
	g, err := TryStart(t, app)
	must(t, err)
	return g
}

// TryStart returns an error if the app fails while it loads.
func TryStart(t testing.TB, app App) (*Guests, error) {
	t.Helper()
	s := &app.Spec
	s.MemoryLimit = cmp.Or(s.MemoryLimit, 128<<20)
	s.Stdout, s.Stderr = cmp.Or(s.Stdout, t.Output()), cmp.Or(s.Stderr, t.Output())
	m := Compile(t, app)
	engine, _ := Engine() // Compile has checked it
	pool, err := engine.NewPool(t.Context(), m, app.Spec)
	if err != nil {
		return nil, err //nolint:wrapcheck // tests look at it
	}
	t.Cleanup(pool.Close)
	return &Guests{app, pool}, nil
}

// Run runs a guest. change may add a request or a job to its spec; otherwise it runs as scheduled.
func (g *Guests) Run(ctx context.Context, change func(*runtime.Spec)) runtime.Exit {
	s := g.app.Spec
	if g.app.Session != nil {
		s.Session = g.app.Session()
		defer s.Session.Close()
	}
	if change != nil {
		change(&s)
	}
	guest := g.pool.Reuse(ctx, s)
	if guest == nil {
		var err error
		if guest, err = g.pool.Instantiate(ctx, s); err != nil {
			return runtime.Exit{Trap: err.Error()}
		}
	}
	return guest.Run(ctx)
}

// Serve returns a server for an app. If a guest fails before its response, the status is 500 and
// the body says why. The end of the test waits for all guests.
func Serve(t testing.TB, app App) *httptest.Server {
	t.Helper()
	guests := Start(t, app)
	var running sync.WaitGroup
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(t.Context())
		_ = http.NewResponseController(w).EnableFullDuplex() // as the ingress does; HTTP/1.1 supports it
		detached, ended := make(chan struct{}), make(chan runtime.Exit, 1)
		response := &response{ResponseWriter: w, request: r, unwatch: context.AfterFunc(r.Context(), cancel)}
		defer response.unwatch()
		running.Go(func() {
			defer cancel()
			ended <- guests.Run(ctx, func(s *runtime.Spec) {
				s.Request, s.Response, s.Detach = r, response, func(func() error) { close(detached) }
			})
		})
		select {
		case <-detached:
		case exit := <-ended:
			response.end(exit)
		}
	}))
	t.Cleanup(func() {
		server.Close()
		running.Wait()
	})
	return server
}

// response knows whether it has begun.
type response struct {
	http.ResponseWriter

	request *http.Request
	unwatch func() bool // stops waiting for the client to leave
	begun   bool
}

func (r *response) WriteHeader(status int) {
	r.begun = true
	r.ResponseWriter.WriteHeader(status)
}

// Flush implements [http.Flusher].
func (r *response) Flush() { _ = http.NewResponseController(r.ResponseWriter).Flush() } // the next write has the error

// Upgrade implements [runtime.Upgrader].
func (r *response) Upgrade() (*websocket.Conn, error) {
	if !websocket.Asked(r.request) {
		return nil, errors.New("the client has not asked for a WebSocket")
	}
	acceptance := websocket.Acceptance(r.request.Header, r.Header())
	raw, _, err := http.NewResponseController(r.ResponseWriter).Hijack()
	if err != nil {
		return nil, fmt.Errorf("take over the connection: %w", err)
	}
	r.begun = true
	_, _ = raw.Write(acceptance) // the guest's first read has the error
	return websocket.NewConn(raw, nil, false), nil
}

// OutlastClient lets the guest go on if its client leaves.
func (r *response) OutlastClient() { r.unwatch() }

func (r *response) Unwrap() http.ResponseWriter { return r.ResponseWriter }

func (r *response) end(exit runtime.Exit) {
	switch failure := cmp.Or(exit.Trap, exit.NoAnswer); {
	case failure == "" && exit.HasCode:
	case r.begun:
		panic(http.ErrAbortHandler)
	default:
		http.Error(r.ResponseWriter, cmp.Or(failure, fmt.Sprintf("%+v", exit)), http.StatusInternalServerError)
	}
}

// Suite runs the tests in a file, each in a fresh guest. assert.js describes what the file can use.
// app may give the guests settings and sessions.
func Suite(t *testing.T, file string, app ...App) {
	t.Helper()
	suite := append(app, App{})[0]
	suite.Dir = filepath.Dir(file)
	suite.Source = fmt.Sprintf("export { default } from 'jstest'; import %q;", "./"+filepath.Base(file))
	guests := Start(t, suite)
	_, output := guests.runTest(t, 0)
	var names []string
	_, list, _ := strings.Cut(output, "tests ")
	if err := json.NewDecoder(strings.NewReader(list)).Decode(&names); err != nil || len(names) == 0 {
		t.Fatalf("%s has no tests: %s", file, output)
	}
	for n, name := range names {
		t.Run(name, func(t *testing.T) {
			if exit, output := guests.runTest(t, n+1); exit != (runtime.Exit{HasCode: true}) {
				t.Errorf("%s%+v", output, exit)
			} else if output != "" {
				t.Log(output)
			}
		})
	}
}

func (g *Guests) runTest(t *testing.T, n int) (runtime.Exit, string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var output bytes.Buffer
	exit := g.Run(ctx, func(s *runtime.Spec) {
		env := map[string]string{"WASMATRIX_DUE_AT": time.Unix(int64(n), 0).UTC().Format(time.RFC3339)}
		maps.Copy(env, s.Env)
		s.Env, s.Stdout, s.Stderr = env, &output, &output
	})
	return exit, output.String()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
