package runtime

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/listeners"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// configureProcess adds what a component needs to run as a process. Its linear memories and the
// buffers of its sockets share one limit.
func (i *Instance) configureProcess(cfg *world.Config, s Spec) {
	env := map[string]string{}
	maps.Copy(env, s.Env)
	s.Process.ChooseBy(listeners.Chooser{Port: env["PORT"], Ignored: listeners.ProfilerPort})
	env["PORT"] = cmp.Or(env["PORT"], listeners.DefaultPort)
	if s.Remark != nil {
		cfg.Stderr = abortWatcher{cmp.Or(cfg.Stderr, io.Discard), s.Remark}
	}
	pool := &memoryPool{limit: s.MemoryLimit}
	buffers := portion{of: pool}
	i.memory.portion.of, s.Process.Guest.Memory = pool, pool
	cfg.Granted.Env, cfg.Process = world.SortedPairs(env), &world.Process{
		Guest: s.Process.Guest, Serving: i.work.turn.serve,
		AwaitFiles: func(ctx context.Context) error { return awaitClosedFiles(ctx, i.host) },
		Resize: func(bytes int) bool {
			fits := buffers.resize(uint64(bytes))
			if !fits {
				i.memory.refuse()
			}
			return fits
		},
	}
}

// abortWatcher passes the errors of a process on, and explains why Rust panics for a thread.
type abortWatcher struct {
	io.Writer

	remark func(format string, args ...any)
}

// Write implements [io.Writer].
func (w abortWatcher) Write(b []byte) (int, error) {
	if slices.ContainsFunc(threadPanics, func(words string) bool { return bytes.Contains(b, []byte(words)) }) {
		defer w.remark(threadAdvice)
	}
	return w.Writer.Write(b) //nolint:wrapcheck // io.Writer
}

// threadPanics are the words of tokio's blocking pool, of its main function, and of package std.
var threadPanics = []string{"can't spawn worker thread", "Failed building the Runtime", "failed to spawn thread"}

const threadAdvice = "the program needs a thread, which WASI doesn't have. " +
	"In Rust, use #[tokio::main(flavor = \"current_thread\")], and avoid " +
	"spawn_blocking, tokio::fs, ServeDir, thread::spawn, and host names in tokio::net; see docs/guide/rust.md"

// Used implements [live.Memory].
func (p *memoryPool) Used() (bytes, limit uint64) {
	now, _ := p.read()
	return now, p.limit
}
