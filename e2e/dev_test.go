//go:build all

package e2e

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestDevReloadsChangedModulesAndCleansUp(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile(actor(t))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	opened, tmp, file := filepath.Join(dir, "opened"), filepath.Join(dir, "tmp"), filepath.Join(dir, "app.wasm")
	browser := "#!/bin/sh\necho \"$1\" >" + opened + ".new && mv " + opened + ".new " + opened + "\n"
	for path, content := range map[string][]byte{filepath.Join(dir, "bin", "xdg-open"): []byte(browser), file: raw,
		filepath.Join(tmp, "own"): nil, filepath.Join(dir, "site", "below", "page"): nil} {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, content, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), product.Node, "dev", "--nodes", "3", "--env", "WHO=me",
		"--files", filepath.Join(dir, "site"), file, "--", "env", "WHO", "forever")
	cmd.Env = append(os.Environ(), "DISPLAY=:0", "TMPDIR="+tmp, "WASMATRIX_DATA_DIR="+filepath.Join(dir, "data"),
		"XDG_CACHE_HOME="+filepath.Join(dir, "cache"), "PATH="+filepath.Join(dir, "bin")+":"+os.Getenv("PATH"),
		"GORACE=halt_on_error=1 atexit_sleep_ms=0")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	output := &transcript{}
	cmd.Stderr = output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			fmt.Fprintln(output, lines.Text())
		}
	})
	defer func() {
		if t.Failed() {
			t.Log(output.String())
		}
	}()
	runs := func(times int) func() error {
		return func() error { return rig.Want("starts", strings.Count(output.String(), "WHO=me\n"), times) }
	}
	rig.Wait(t, "the module to run", time.Minute, runs(1))

	page := regexp.MustCompile(`status page is at (http://\S+)`).FindStringSubmatch(output.String())
	if page == nil {
		t.Fatal("the output names no status page")
	}
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := (&http.Client{Jar: jar}).Get(page[1])
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(resp.Body)
	if err = errors.Join(err, resp.Body.Close()); err != nil || resp.StatusCode != http.StatusOK ||
		!bytes.Contains(body, []byte("dev1")) {
		t.Errorf("status page: %s, %v", resp.Status, err)
	}
	rig.Wait(t, "the browser to open", 10*time.Second, func() error {
		shown, err := os.ReadFile(opened)
		if err == nil && strings.TrimSpace(string(shown)) != page[1] {
			err = fmt.Errorf("the browser opened %s", shown)
		}
		return err
	})

	members := exec.CommandContext(t.Context(), product.Client, "members")
	members.Env = append(os.Environ(), "WASMATRIX_DATA_DIR="+filepath.Join(dir, "data"))
	if out, err := members.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("dev3")) {
		t.Errorf("other commands don't find the cluster: %v\n%s", err, out)
	}

	write := func(content []byte) {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(raw[:len(raw)/2]) // as if the compiler was killed
	rig.Wait(t, "the truncated module to be rejected", 20*time.Second,
		output.has("the module ends within section", "the previous module keeps running"))
	write(append(bytes.Clone(raw), 10, 1, 1)) // all sections are complete
	rig.Wait(t, "the damaged module to be rejected", 20*time.Second,
		output.has("the module is damaged", "the previous module keeps running"))
	write(append(bytes.Clone(raw), 0, 3, 1, 'x', 7)) // a custom section changes the hash
	rig.Wait(t, "the changed module to run", 20*time.Second, runs(2))
	rig.Wait(t, "the previous module to stop", 20*time.Second, output.has("app.wasm changed; the new module is running"))
	if err := os.WriteFile(filepath.Join(dir, "site", "below", "page"), []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	rig.Wait(t, "the module to run with the changed files", 20*time.Second, runs(3))
	rig.Wait(t, "the module with the old files to stop", 20*time.Second, output.has("the files of app.wasm changed"))

	if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	reading.Wait()
	if err := cmd.Wait(); err != nil {
		t.Errorf("wasmatrix dev: %v", err)
	}
	left, err := os.ReadDir(tmp)
	if err != nil || len(left) != 1 {
		t.Errorf("leftover files: %v, %v", left, err)
	}
	if code, err := filepath.Glob(filepath.Join(dir, "cache", "wasmatrix", "wazero-*", "*")); err != nil || len(code) == 0 {
		t.Errorf("no compiled code is left for the next cluster: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "data")); !os.IsNotExist(err) {
		t.Errorf("the link to the node's socket is left: %v", err)
	}
}

// transcript collects the output of a process.
type transcript struct {
	mu sync.Mutex // guards b
	b  bytes.Buffer
}

func (s *transcript) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *transcript) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// has returns a condition: one line contains all these words.
func (s *transcript) has(words ...string) func() error {
	return func() error {
		for line := range strings.Lines(s.String()) {
			missing := false
			for _, word := range words {
				missing = missing || !strings.Contains(line, word)
			}
			if !missing {
				return nil
			}
		}
		return fmt.Errorf("no line contains %q", words)
	}
}
