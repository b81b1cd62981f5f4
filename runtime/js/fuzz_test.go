package js_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/websocket"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
)

// declaration is a function in the interface Host.
type declaration struct {
	name   string
	part   string
	params []string // their types
}

var (
	hostInterface = regexp.MustCompile(`(?s)interface Host \{(.*?)\n(?:  )?\}\n`)
	hostMethod    = regexp.MustCompile(`(?ms)^ {2,4}(\w+)\((.*?)\): `)
	parameter     = regexp.MustCompile(`\w+\??: ((?:\[[^\]]+\]|[^,])+)`)
	literal       = regexp.MustCompile(`'([^'\s]{1,24})'`)
)

// declarations returns the declared functions, and the short strings in the files of each part.
func declarations(t testing.TB) (all []declaration, words map[string][]string) {
	t.Helper()
	files, err := fs.Glob(js.Sources, "*/*.ts")
	if err != nil {
		t.Fatal(err)
	}
	words = map[string][]string{}
	for _, file := range files {
		source, err := fs.ReadFile(js.Sources, file)
		if err != nil {
			t.Fatal(err)
		}
		part := path.Dir(file)
		for _, word := range literal.FindAllSubmatch(source, -1) {
			words[part] = append(words[part], string(word[1]))
		}
		for _, block := range hostInterface.FindAllSubmatch(source, -1) {
			for _, method := range hostMethod.FindAllSubmatch(block[1], -1) {
				d := declaration{name: string(method[1]), part: part}
				for _, p := range parameter.FindAllSubmatch(method[2], -1) {
					d.params = append(d.params, string(p[1]))
				}
				all = append(all, d)
			}
		}
	}
	return all, words
}

func TestEachHostFunctionIsDeclaredOnce(t *testing.T) {
	all, _ := declarations(t)
	var declared []string
	for _, d := range all {
		declared = append(declared, d.name)
	}
	slices.Sort(declared)
	if offered := slices.Sorted(slices.Values(js.HostFunctions)); !slices.Equal(slices.Compact(declared), offered) {
		t.Errorf("TypeScript declares\n%v\nbut Go offers\n%v", declared, offered)
	}
}

// chooser turns the fuzzer's bytes into arguments. Most have the declared type.
type chooser struct {
	data  []byte
	words []string
}

func (c *chooser) take(n int) []byte {
	taken := c.data[:min(n, len(c.data))]
	c.data = c.data[len(taken):]
	return taken
}

func (c *chooser) below(n int) int {
	b := append(slices.Clone(c.take(2)), 0, 0)
	return (int(b[0]) | int(b[1])<<8) % n
}

var (
	kinds   = []string{"string", "number", "boolean", "Uint8Array", "undefined", "string[]", "unknown[]"}
	numbers = strings.Fields("0 1 2 3 8 12 16 32 128 200 256 1024 -1 0.5 65536 2147483648 4294967296 9007199254740991 1e300 NaN")
	texts   = []string{"", "{}", "[]", "null", "http://a/b?c#d", "en-US", "SELECT ?", "\x00", "😀", strings.Repeat("a/", 40_000)}
)

func (c *chooser) value(declared string, depth int) any {
	kind := strings.ReplaceAll(declared, "Bytes", "Uint8Array")
	if !strings.HasSuffix(kind, "[]") {
		choices := strings.Split(kind, " | ")
		kind = choices[c.below(len(choices))]
	}
	element, isList := strings.CutSuffix(kind, "[]")
	switch choice := c.below(32); {
	case choice == 31 || !isList && !slices.Contains(kinds, kind) && choice < 16:
		return c.value(kinds[c.below(len(kinds))], depth)
	case isList && depth < 3:
		list := make([]any, c.below(6))
		for n := range list {
			list[n] = c.value(element, depth+1)
		}
		return list
	case kind == "undefined" || isList:
		return nil
	case kind == "boolean":
		return choice%2 == 0
	case kind == "number" && choice < 12, choice < 4:
		earlier := map[string]string{"number": "number", "Uint8Array": "object"}[kind]
		return map[string]any{"earlier": cmp.Or(earlier, "string"), "index": c.below(4)}
	case kind == "number":
		return map[string]any{"number": numbers[c.below(len(numbers))]}
	case kind == "Uint8Array":
		return map[string]any{"bytes": append([]byte{}, c.take([]int{0, 12, 16, 32, c.below(200)}[choice%5])...)}
	case choice < 10:
		return string(c.take(c.below(40)))
	case choice < 16:
		return texts[c.below(len(texts))]
	}
	return c.words[c.below(len(c.words))]
}

// calls returns a call of one function, and then of others in its part.
func (c *chooser) calls(d declaration, all []declaration) (calls [][]any) {
	related := slices.DeleteFunc(slices.Clone(all), func(other declaration) bool { return other.part != d.part })
	for ; len(calls) < 8 && len(c.data) > 0; d = related[c.below(len(related))] {
		call := []any{d.name}
		for _, declared := range d.params {
			call = append(call, c.value(declared, 0))
		}
		calls = append(calls, call)
	}
	return calls
}

// variant returns valid calls with a few other arguments. Random ones rarely get past the checks.
func (c *chooser) variant(example [][]any) (calls [][]any) {
	for _, call := range example {
		call = slices.Clone(call)
		for n := 1; n < len(call); n++ {
			if c.below(8) < 7 {
				continue
			}
			kind := "unknown"
			switch call[n].(type) {
			case string:
				kind = "string"
			case float64:
				kind = "number"
			case []any:
				kind = "unknown[]"
			case map[string]any:
				kind = "Uint8Array"
			}
			call[n] = c.value(kind, 0)
		}
		calls = append(calls, call)
	}
	return calls
}

// client is a response that can become a WebSocket, on which a text, a ping and some bytes arrive.
type client struct {
	*httptest.ResponseRecorder

	t        *testing.T
	sent     []byte
	upgraded bool
}

func (c *client) Upgrade() (*websocket.Conn, error) {
	ours, theirs := net.Pipe()
	c.upgraded = true
	c.t.Cleanup(func() { _ = theirs.Close() })
	frames := append([]byte("\x81\x81\x00\x00\x00\x00a\x89\x80\x00\x00\x00\x00"), c.sent...)
	go theirs.Write(frames)        //nolint:errcheck // the guest may end first
	go io.Copy(io.Discard, theirs) //nolint:errcheck // likewise
	return websocket.NewConn(ours, nil, false), nil
}

func (c *client) WriteHeader(int) {
	if c.upgraded {
		c.t.Error("a WebSocket has got a second response")
	}
}

func (c *client) Accept() (io.ReadWriteCloser, error) { return c.Upgrade() }

// inProcess makes calls in a process, once that has a client.
func inProcess(t *testing.T, p *jstest.Providers, calls map[string]string) (runtime.Exit, string) {
	t.Helper()
	process := &runtime.Process{Guest: live.New()}
	go func() {
		select {
		case <-process.Listening(): // the calls may spoil the response
			_ = process.Serve(t.Context(), &client{ResponseRecorder: httptest.NewRecorder(), t: t},
				httptest.NewRequest(http.MethodGet, "/", http.NoBody))
		case <-t.Context().Done():
		}
	}()
	return p.RunProcess(t.Context(), t, jstest.App{
		Source: `import app from './testdata/fuzz.js';
			require('node:http').createServer((r) => app.fetch(r).then(() => process.exit())).listen(1)`,
		Spec: runtime.Spec{Process: process, Env: calls},
	})
}

// inObject makes calls in a Durable Object. A trap fails the test.
func inObject(t *testing.T, host *jstest.Objects, guests *jstest.Guests, calls map[string]string) {
	t.Helper()
	host.Deploy(t, guests, "", calls)
	database, _ := jstest.Class.Database(jstest.Class.UniqueID())
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	call := &objects.Call{Database: database, Message: objects.Message{Value: ` ["run",[]]`}, Delivered: func() {}}
	m, _ := host.Send(ctx, call) // the calls may spoil the reply
	m.Discard()
}

// Scripts can change the classes that call the host, so its functions can get any arguments. None
// may panic, or go on after the run has ended. An input is some calls of one part, in a real guest
// that has a request and all grants. Of the network, it reaches only the test's own server.
//
//test:later
func FuzzHostFunctions(f *testing.F) {
	all, words := declarations(f)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			defer conn.Close()
			_, _ = conn.Write(append(websocket.Acceptance(r.Header, http.Header{}), "\x81\x01a"...)) // the guest may end first
			_, _ = io.Copy(io.Discard, conn)
		}
	}))
	defer server.Close()
	address := server.Listener.Addr().String()
	var examples [][][]any
	text, err := os.ReadFile("testdata/fuzz.json")
	if err != nil || json.Unmarshal(bytes.ReplaceAll(text, []byte("SERVER"), []byte(address)), &examples) != nil {
		f.Fatal("testdata/fuzz.json is missing or invalid:", err)
	}
	seeds := rand.NewChaCha8([32]byte{})
	for n := range len(all) + len(examples) {
		if n >= len(all) {
			f.Add(uint16(n), []byte{})
		}
		for range 3 {
			data := make([]byte, 600)
			_, _ = seeds.Read(data)
			f.Add(uint16(n), data)
		}
	}
	providers := jstest.OpenProviders(f, true)
	providers.Grants = append(providers.Grants, "tcp=tcp:connect:"+address)
	host := jstest.OpenObjects(f)
	guests := jstest.Start(f, host.Bind(jstest.App{
		Session: providers.Session, Source: `import app from './testdata/fuzz.js';
			export default app; export class Tested { run() { return app.fetch({}) } }`,
		Settings: script.Settings{Modules: []string{script.WebAssembly}},
		Imported: []script.File{{Name: "a.wasm", Content: []byte(jstest.SmallModule)}},
		Spec:     runtime.Spec{MemoryLimit: 32 << 20, Scratch: 1 << 20, Stdout: io.Discard, Stderr: io.Discard},
	}))
	f.Fuzz(func(t *testing.T, first uint16, data []byte) {
		var calls [][]any
		if n := int(first) % (len(all) + len(examples)); n < len(all) {
			calls = (&chooser{data, words[all[n].part]}).calls(all[n], all)
		} else {
			calls = (&chooser{data, words["bindings"]}).variant(examples[n-len(all)])
		}
		program, err := json.Marshal(append(calls, []any{"clock"}))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond) // some calls wait or compute forever
		defer cancel()
		var printed bytes.Buffer
		exit := guests.Run(ctx, func(s *runtime.Spec) {
			s.Env, s.Stderr, s.Stdin = map[string]string{"CALLS": string(program)}, &printed, bytes.NewReader(data)
			s.Request = httptest.NewRequestWithContext(ctx, http.MethodPost, "/", bytes.NewReader(data))
			s.Request.Header.Set("Accept-Encoding", "gzip")
			s.Response = &client{ResponseRecorder: httptest.NewRecorder(), t: t, sent: data}
		})
		if n := int(first); n < len(all) && all[n].part == "process" && exit.Trap == "" {
			var output string
			exit, output = inProcess(t, providers, map[string]string{"CALLS": string(program)})
			printed.WriteString(output)
		}
		needsObject := func(d declaration) bool { return d.name == calls[0][0] && d.part == "objects" }
		if len(calls) > 0 && slices.ContainsFunc(all, needsObject) {
			inObject(t, host, guests, map[string]string{"CALLS": string(program)})
		}
		if exit.Trap != "" || strings.Contains(printed.String(), "BUG in") {
			t.Errorf("%+v\n%.2000s\nafter %.2000s", exit, printed.String(), program)
		}
	})
}
