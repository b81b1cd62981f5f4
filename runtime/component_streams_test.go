//go:build all

package runtime

import (
	"io"
	"sync"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// blocking-splice used to return at once, so guests called it millions of times.
func TestSpliceWaitsForInput(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/streams.c"))
	stdin, input := io.Pipe()
	out := newScreen()
	i, err := e.Instantiate(t.Context(), m, Spec{MemoryLimit: mib, Args: []string{"guest", "copy"}, Stdin: stdin, Stdout: out})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan Exit, 1)
	go func() {
		exit := i.Run(t.Context())
		_ = stdin.Close()
		out.end()
		ended <- exit
	}()
	for _, c := range []struct{ write, want string }{{"", "[first 0,0]"}, {"one", "one"}, {"two", "two"}} {
		if _, err := io.WriteString(input, c.write); err != nil {
			t.Fatal(err)
		}
		if got := out.next(len(c.want)); got != c.want {
			t.Fatalf("the guest prints %q, want %q", got, c.want)
		}
	}
	_ = input.Close()
	if exit, rest := <-ended, out.next(100); exit != (Exit{HasCode: true}) || rest != "[3 calls, end 1]" {
		t.Errorf("%+v, prints %q", exit, rest)
	}
}

func TestFilesOfComponentsFollowTheInterface(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.ComponentC(t, "testdata/components/streams.c"))
	want := `directory: flags 1
new file: flags 3
advise about a directory: 3
read at an impossible position: 1,12
set an impossible time: 12
path of 5000 bytes: 18
write: 1,0
write: 1,1
write: 1,1
flush: 1,1
same seed: 1
`
	if exit, out := run(t, e, m, Spec{Scratch: 4096}, "files"); exit != (Exit{HasCode: true}) || out != want {
		t.Errorf("%+v\n%s", exit, out)
	}
}

func TestGuestsMayStopReadingStdin(t *testing.T) {
	e := newEngine(t)
	m := compileText(t, e, "stdin")
	stdin, input := io.Pipe() // it stays open
	go func() { _, _ = input.Write([]byte("abc")) }()
	if exit, _ := run(t, e, m, Spec{Stdin: stdin}); exit != (Exit{HasCode: true}) {
		t.Errorf("%+v", exit)
	}
	_ = input.Close()
}

// screen collects what a guest prints, and lets a test wait for it.
type screen struct {
	mu    sync.Mutex // guards all below, and belongs to more
	more  sync.Cond
	data  []byte
	ended bool
}

func newScreen() *screen {
	s := &screen{}
	s.more.L = &s.mu
	return s
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.data = append(s.data, p...)
	s.more.Broadcast()
	return len(p), nil
}

func (s *screen) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	s.more.Broadcast()
}

// next returns the next n bytes, or what is left when the guest has ended.
func (s *screen) next(n int) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.data) < n && !s.ended {
		s.more.Wait()
	}
	n = min(n, len(s.data))
	text := string(s.data[:n])
	s.data = s.data[n:]
	return text
}
