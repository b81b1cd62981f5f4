//go:build all

package runtime

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// The tests of github.com/WebAssembly/wasi-testsuite, branch prod/testsuite-base. WASI_TESTSUITE is
// the path of a checkout.
func TestOfficialWASITests(t *testing.T) {
	suite := os.Getenv("WASI_TESTSUITE")
	if suite == "" {
		t.Skip("set WASI_TESTSUITE to a checkout of WebAssembly/wasi-testsuite")
	}
	e := newEngine(t)
	for _, version := range []string{"wasm32-wasip1", "wasm32-wasip3"} {
		paths, err := filepath.Glob(filepath.Join(suite, "tests", "*", "testsuite", version, "*.wasm"))
		if err != nil || len(paths) == 0 {
			t.Fatalf("no tests for %s in %s: %v", version, suite, err)
		}
		for _, path := range paths {
			t.Run(version+"/"+strings.TrimSuffix(filepath.Base(path), ".wasm"), func(t *testing.T) {
				switch c := readSuiteTest(t, path); {
				case strings.HasPrefix(filepath.Base(path), "sockets-udp"):
					t.Skip("guests have no UDP")
				case c.World == "wasi:http/service":
					c.serve(t, e, path)
				default:
					c.run(t, e, path)
				}
			})
		}
	}
}

// suiteTest is what the JSON file beside a test says. doc/specification.md in the suite describes
// it.
type suiteTest struct {
	suiteOperation // of tests without a list of operations

	Stdout     string
	Proposals  []string
	World      string
	Servers    []suiteServer
	Operations []suiteOperation
}

type suiteOperation struct {
	Type     string
	Args     []string
	Env      map[string]string
	Root     string
	ID       string
	Payload  string
	ExitCode int32 `json:"exit_code"`

	suiteRequest
}

func readSuiteTest(t *testing.T, path string) (c suiteTest) {
	t.Helper()
	config, err := os.ReadFile(strings.TrimSuffix(path, "wasm") + "json")
	if err == nil {
		err = json.Unmarshal(config, &c)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	if len(c.Operations) == 0 {
		c.Operations = []suiteOperation{
			{Type: "run", Args: c.Args, Env: c.Env, Root: c.Root},
			{Type: "read", ID: "stdout", Payload: c.Stdout},
			{Type: "wait", ExitCode: c.ExitCode},
		}
	}
	return c
}

// run runs a command.
func (c *suiteTest) run(t *testing.T, e *Engine, path string) {
	t.Helper()
	m := compile(t, e, path)
	stdin, input := io.Pipe()
	output := map[string]*screen{"stdout": newScreen(), "stderr": newScreen()}
	ended := make(chan Exit, 1)
	var process *Process
	if slices.Contains(c.Proposals, "sockets") {
		process = &Process{Guest: live.New()}
	}
	var answered string
	for _, o := range c.Operations {
		switch o.Type {
		case "run":
			spec := Spec{
				Args: append([]string{filepath.Base(path)}, o.Args...), Env: o.Env, Scratch: mib, MemoryLimit: 64 * mib,
				Stdin: stdin, Stdout: output["stdout"], Stderr: output["stderr"], Process: process,
				Session: newEngines().session(t, "guest", "tcp=tcp:connect:localhost:1"),
			}
			if o.Root != "" {
				spec.Files = []files.Mount{{Path: "/", Image: packed(t, filepath.Join(filepath.Dir(path), o.Root))}}
			}
			i, err := e.Instantiate(t.Context(), m, spec)
			if err != nil {
				t.Fatal(err)
			}
			if o.Root != "" { // the tests expect nothing else in it, but all guests have a /tmp
				if err := i.host.openFiles().Root().RemoveDirectory("tmp"); err != nil {
					t.Fatal(err)
				}
			}
			go func() {
				exit := i.Run(t.Context())
				_ = stdin.Close()
				for _, s := range output {
					s.end()
				}
				ended <- exit
			}()
		case "write":
			if _, err := io.WriteString(input, o.Payload); err != nil {
				t.Errorf("the guest has ended before it read %q", o.Payload)
			}
		case "read":
			if got := output[o.ID].next(len(o.Payload)); got != o.Payload {
				t.Errorf("the guest prints %q to %s, want %q", got, o.ID, o.Payload)
			}
		case "connect":
			<-process.Listening()
		case "send": // clients reach a process only with HTTP, and the test returns the start of the request
			answered = echoOf(t, process.Guest, o.Payload)
		case "recv":
			if !strings.Contains(answered, o.Payload) {
				t.Errorf("the guest has answered %q, want %q", answered, o.Payload)
			}
		case "wait":
			_ = input.Close()
			if exit := <-ended; exit != (Exit{HasCode: true, Code: o.ExitCode}) {
				t.Errorf("%+v, want exit code %d\n%s", exit, o.ExitCode, output["stderr"].next(mib))
			}
		default:
			t.Fatalf("the operation %q is unknown", o.Type)
		}
	}
}

// echoOf sends a request that begins like a response with a text, and returns the text that comes
// back.
func echoOf(t *testing.T, g *live.Guest, text string) string {
	t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", http.NoBody)
	r.Method = "HTTP/1.1 200 OK\r\nContent-Length: " + strconv.Itoa(len(text)) + "\r\n\r\n" + text
	if err := g.Serve(t.Context(), switching{ResponseWriter: w}, r); err != nil {
		t.Error(err)
	}
	return w.Body.String()
}
