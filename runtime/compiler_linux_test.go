//go:build !portable

package runtime

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wasmatrix/wasmatrix/runtime/codecache"
)

// await waits until a condition holds.
func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(time.Minute); !holds(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("%s: not after a minute", what)
		}
	}
}

// compilerIn returns the process that compiles into a cache directory, or 0.
func compilerIn(dir string) int {
	all, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range all {
		line, _ := os.ReadFile(path) // the process may have ended
		if bytes.Contains(line, []byte("\x00"+compilerCommand+"\x00"+dir+"\x00")) {
			pid, _ := strconv.Atoi(strings.Split(path, "/")[2])
			return pid
		}
	}
	return 0
}

// A node that was killed twice while it compiled a module doesn't compile it again. The compiler
// ends with its node.
//
//test:native
func TestNodeDoesNotDieOfTheSameModuleForever(t *testing.T) {
	dir := t.TempDir()
	for range maxCrashes {
		node := exec.Command(os.Args[0])
		node.Env = append(os.Environ(), compileSlowIn+"="+dir)
		if err := node.Start(); err != nil {
			t.Fatal(err)
		}
		await(t, "the compiler starts", func() bool { return compilerIn(dir) != 0 })
		if err := node.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = node.Wait() // it was killed
		await(t, "the compiler ends", func() bool { return compilerIn(dir) == 0 })
	}
	_, err := compileBytes(openEngine(t, dir), slowModule())
	if _, invalid := errors.AsType[*InvalidModuleError](err); !invalid || !strings.Contains(err.Error(), "the node stopped") {
		t.Errorf("the module is compiled again: %v", err)
	}
}

// A compiler used to finish its work if its node was killed, and wrote to a data directory that was
// being deleted. The test keeps its input open, so that it can't notice anything itself.
//
//test:native
func TestCompilerIsKilledWithItsNode(t *testing.T) {
	dir := t.TempDir()
	node := exec.Command(os.Args[0])
	node.Env = append(os.Environ(), compileSlowIn+"="+dir)
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	await(t, "the compiler starts", func() bool { return compilerIn(dir) != 0 })
	input, err := os.OpenFile("/proc/"+strconv.Itoa(compilerIn(dir))+"/fd/0", os.O_WRONLY, 0)
	if err = errors.Join(err, node.Process.Kill()); err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	_ = node.Wait() // it was killed
	await(t, "the compiler ends", func() bool { return compilerIn(dir) == 0 })
}

// Raft and gossip continue while a large module is compiled, and a node that stops doesn't wait for
// it.
//
//test:native
func TestCompilerHasLowPriorityAndEndsWithTheEngine(t *testing.T) {
	dir := t.TempDir()
	e := openEngine(t, dir)
	done := make(chan error, 1)
	go func() {
		_, err := compileBytes(e, slowModule())
		done <- err
	}()
	var pid int
	await(t, "the compiler has a low priority", func() bool {
		if pid = compilerIn(dir); pid == 0 {
			return false
		}
		threads, _ := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/task")
		for _, thread := range threads {
			id, _ := strconv.Atoi(thread.Name())
			if p, err := unix.Getpriority(unix.PRIO_PROCESS, id); err != nil || 20-p < foreground.nice {
				return false
			}
		}
		return len(threads) > 0
	})
	await(t, "the compiler ends first if memory runs out", func() bool {
		score, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/oom_score_adj")
		return string(score) == "1000\n"
	})
	only := guardVariable + "=" + strconv.FormatBool(e.room != nil) + "\x00"
	if environment, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ"); err != nil || string(environment) != only {
		t.Errorf("the compiler's environment: %q, %v", environment, err)
	}
	if err := e.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	if err := <-done; !errors.Is(err, errClosing) {
		t.Errorf("got %v, want %v", err, errClosing)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, codecache.DirPrefix+"*", "*.crashes")); len(left) > 0 {
		t.Errorf("stopping the node counts as a crash: %v", left)
	}
}

// The compiler of a node with Nice=15 tried to raise its priority to 10, and failed.
//
//test:native
func TestNodeMayHaveALowerPriorityThanItsCompiler(t *testing.T) {
	module := tiny(section(3, 1, 0), exportStart, section(10, append([]byte{1}, function()...)...))
	words := []string{
		"nice", "-n", "15", os.Args[0], compilerCommand, t.TempDir(), hashOf(module),
		strconv.Itoa(len(module)), strconv.Itoa(compilerMemory), strconv.Itoa(foreground.nice), "1",
	}
	if os.Geteuid() == 0 {
		words = append([]string{"setpriv", "--bounding-set", "-sys_nice"}, words...)
	}
	child := exec.Command(words[0], words[1:]...)
	isolate(child)
	input, err := child.StdinPipe()
	if err == nil {
		_, err = input.Write(module)
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, err := child.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// greedyModule returns a module of 240 KB that takes a gigabyte to compile: one function returns 16
// values, and the other drops them.
func greedyModule() []byte {
	values := bytes.Repeat([]byte{0x7f}, 16)
	types := slices.Concat([]byte{3, 0x60, 0, 0, 0x60, 0, 16}, values, []byte{0x60, 16}, values, []byte{0})
	code := slices.Concat([]byte{3}, function(bytes.Repeat([]byte{0x10, 1, 0x10, 2}, 60_000)...),
		function(bytes.Repeat([]byte{0x41, 0}, 16)...), function())
	return slices.Concat([]byte("\x00asm\x01\x00\x00\x00"), section(1, types...), section(3, 3, 0, 1, 2),
		exportStart, section(10, code...))
}

// A module that needs too much memory fails without harm to this process. After the second time, it
// isn't compiled again until the program changes.
//
//test:native
//test:later
func TestMemoryOfCompilerIsLimited(t *testing.T) {
	dir := t.TempDir()
	for _, want := range []string{"of memory: split", "of memory: split", "has failed 2 times on this node"} {
		e := openEngine(t, dir)
		e.childMemory = 256 * mib
		_, err := compileBytes(e, greedyModule())
		if _, invalid := errors.AsType[*InvalidModuleError](err); !invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	e := openEngine(t, dir)
	e.childMemory = 256 * mib
	e.crashes.program = "a newer version"
	if _, err := compileBytes(e, greedyModule()); err == nil || strings.Contains(err.Error(), "has failed") {
		t.Errorf("a newer version doesn't try again: %v", err)
	}
	m, err := compileBytes(e, tiny(oneFunction, exportStart, emptyCode))
	if err != nil {
		t.Fatal(err)
	}
	m.Release()
}

// A host that ran out of memory twice refused the module for good.
//
//test:native
func TestKilledCompilerDoesNotBanItsModule(t *testing.T) {
	dir := t.TempDir()
	e := openEngine(t, dir)
	for range maxCrashes + 1 {
		done := make(chan error, 1)
		go func() {
			_, err := compileBytes(e, slowModule())
			done <- err
		}()
		await(t, "the compilation ends", func() bool {
			if pid := compilerIn(dir); pid != 0 {
				_ = unix.Kill(pid, unix.SIGKILL) // it may have ended
			}
			return len(done) > 0
		})
		if err := <-done; errors.As(err, new(*InvalidModuleError)) || !strings.Contains(err.Error(), "was killed") {
			t.Fatal(err)
		}
	}
}
