package runtime

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/wasi/preview1"
)

// checkTexts returns an error if an argument or variable contains a zero byte, which would end it.
func checkTexts(s Spec) error {
	for _, arg := range s.Args {
		if strings.Contains(arg, "\x00") {
			return fmt.Errorf("the argument %q contains a zero byte", arg)
		}
	}
	for key, value := range s.Env {
		if strings.Contains(key+value, "\x00") {
			return fmt.Errorf("the environment variable %q contains a zero byte", key)
		}
	}
	return nil
}

// preview1 returns the state of the module's WASI functions. The first call creates it, because
// many handlers of HTTP requests use none of them.
func (h *host) preview1() *preview1.Guest {
	if h.wasi == nil {
		h.wasi = preview1.New(h.preview1Config())
		if kept := h.spec.kept; kept != nil {
			h.wasi.Reserve(kept.descriptors)
		}
	}
	return h.wasi
}

func (h *host) preview1Config() preview1.Config {
	s := h.spec
	env := make([]string, 0, len(s.Env))
	for _, key := range slices.Sorted(maps.Keys(s.Env)) {
		env = append(env, key+"="+s.Env[key])
	}
	cfg := preview1.Config{
		Args: s.Args, Env: env, Stdin: s.Stdin, Stdout: s.Stdout, Stderr: s.Stderr,
		Yield: h.work.yield, Sleep: h.work.wait, Starting: s.starting, ArgsPadding: s.padding,
	}
	if s.Process != nil {
		cfg.IsProcess, cfg.Restart, cfg.MemoryLimit, cfg.Sleep = true, s.Process.Restart, s.MemoryLimit, h.sleepAsProcess
	}
	if s.family != nil { // its engine has functions of its own for files
		return cfg
	}
	cfg.Files = h.openFiles()
	if h.sharesFiles() {
		cfg.LockFiles, cfg.UnlockFiles = func() { h.lockFiles() }, h.unlockFiles
	}
	return cfg
}

// sleepAsProcess is like [work.wait], and tells the node if the process has nothing in progress.
func (h *host) sleepAsProcess(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	if d > 0 && h.process != nil && len(h.process.calls) == 0 && !h.wasi.AwaitsFile() {
		h.spec.Process.Sleep(d)
	}
	h.work.wait(ctx, d, wake)
}

// findGuest returns the guest that calls a WASI function.
func findGuest(ctx context.Context, m api.Module) (*preview1.Guest, api.Memory) {
	h, ok := ctx.Value(hostKey{}).(*host)
	if !ok { // not called by Instance.Run
		interrupt()
	}
	if h.memory == nil {
		h.memory = memoryOf(m)
	}
	return h.preview1(), h.memory
}
