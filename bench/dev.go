package main

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"
)

// initGoApp measures what a newcomer waits for: from `wasmatrix init` to the first answer of the
// API, which reads the database.
func initGoApp(b *bench) {
	var took []time.Duration
	for range 1 + appRounds {
		dir, began := b.TempDir(), time.Now()
		runIn(b, dir, b.product.Client, "init", "notes")
		url, stop := startDev(b, filepath.Join(dir, "notes"))
		awaitAnswer(b, url+"/api/notes", "[]")
		took = append(took, time.Since(began))
		stop()
	}
	b.Logf("  all rounds, of which the first fills Go's cache: %v", took)
	report(b, "init and dev until the new Go app answers, median", quantile(took[1:], 0.5), 30*time.Second, "")
}

// startDev runs `wasmatrix dev` without compiled guests in its cache, and returns the URL at which
// it serves, without a path.
func startDev(b *bench, args ...string) (url string, stop func()) {
	dir := b.TempDir()
	cmd := exec.Command(b.product.Node, append([]string{"dev", "--no-open"}, args...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+dir, "XDG_CACHE_HOME="+dir, "WASMATRIX_DATA_DIR="+filepath.Join(dir, "data"),
		"GOCACHE="+strings.TrimSpace(runIn(b, b.root, "go", "env", "GOCACHE")))
	out, err := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout // the URL is a note
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		b.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(os.Interrupt) // it may have failed already
		_ = cmd.Wait()
	})
	b.Cleanup(stop)
	urls := make(chan string, 1)
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if served := regexp.MustCompile(`serving (http://[^/]+)`).FindStringSubmatch(lines.Text()); served != nil {
				urls <- served[1]
				break
			}
		}
		_, _ = io.Copy(io.Discard, out) // ends with the process
	}()
	select {
	case url = <-urls:
	case <-time.After(startPatience):
		b.Fatalf("wasmatrix dev printed no URL")
	}
	return url, stop
}
