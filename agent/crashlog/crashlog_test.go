//go:build unix

package crashlog

import (
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

var (
	guilty    = GuestOf("shop.api", "sha256:0123456789abcdef")
	bystander = GuestOf("shop.worker", "sha256:0123456789abcdef")
	quiet     = slog.New(slog.DiscardHandler)
)

// With this variable, the test binary is a node that crashes.
const howVariable = "CRASHLOG_TEST_HOW"

func TestMain(m *testing.M) {
	if os.Getenv(howVariable) == "" {
		os.Exit(m.Run())
	}
	if _, err := Open(".", quiet); err != nil {
		os.Exit(0)
	}
	pprof.SetGoroutineLabels(bystander.Labels())
	go spin()
	pprof.SetGoroutineLabels(guilty.Labels())
	crashes[os.Getenv(howVariable)]()
	spin()
}

func spin() {
	for began := time.Now(); time.Since(began) < time.Minute; {
		continue
	}
}

var crashes = map[string]func(){
	"fault": func() {
		page, _ := syscall.Mmap(-1, 0, 1, syscall.PROT_NONE, syscall.MAP_PRIVATE|syscall.MAP_ANON)
		page[0] = 1
	},
	"fatal error":          func() { new(sync.Mutex).Unlock() },
	"panic in a goroutine": func() { go panic("defect") },
	"forged label":         func() { panic("\ngoroutine 1 [running] {guest: \"" + string(bystander) + "\"}:") },
	"SIGQUIT":              func() { _ = syscall.Kill(os.Getpid(), syscall.SIGQUIT) },
	"SIGABRT":              func() { _ = syscall.Kill(os.Getpid(), syscall.SIGABRT) },
	"SIGKILL":              func() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL) },
}

// crash lets a process crash, and returns what the next one knows.
func crash(t *testing.T, dir, how string) Log {
	t.Helper()
	node := exec.CommandContext(t.Context(), os.Args[0])
	node.Dir, node.Env = dir, []string{howVariable + "=" + how}
	if out, err := node.CombinedOutput(); err == nil {
		t.Fatalf("the process has not crashed: %s", out)
	}
	l, err := Open(dir, quiet)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestOnlyTheGuestThatCrashedTwiceIsRefused(t *testing.T) {
	for how := range crashes {
		t.Run(how, func(t *testing.T) {
			dir := t.TempDir()
			if err := crash(t, dir, how).Check(guilty, time.Now()); err != nil {
				t.Errorf("after one crash: %v", err)
			}
			l := crash(t, dir, how)
			if err := l.Check(guilty, time.Now()); (err == nil) != strings.HasPrefix(how, "SIG") {
				t.Errorf("after two crashes: %v", err)
			}
			for _, other := range []Guest{bystander, GuestOf("shop.api", "sha256:fedcba9876543210")} {
				if err := l.Check(other, time.Now()); err != nil {
					t.Errorf("%s: %v", other, err)
				}
			}
		})
	}
}

func TestGuestRunsAgainAfterADayOrWithoutItsReports(t *testing.T) {
	dir := t.TempDir()
	crash(t, dir, "fault")
	l := crash(t, dir, "fault")
	if err := l.Check(guilty, time.Now().Add(countsFor)); err != nil {
		t.Errorf("after a day: %v", err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := l.Check(guilty, time.Now()); err != nil {
		t.Errorf("without the reports: %v", err)
	}
}

func TestOldestReportsAreDeleted(t *testing.T) {
	dir := t.TempDir()
	for n := range int64(maxReports) {
		if err := os.WriteFile(filepath.Join(dir, time.Unix(n, 0).UTC().Format(nameLayout)), []byte("\xff\x00"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	crash(t, dir, "fault")
	if crash(t, dir, "fault").Check(guilty, time.Now()) == nil {
		t.Error("the newest reports don't count")
	}
	if left, err := filepath.Glob(filepath.Join(dir, "*.log")); len(left) != maxReports {
		t.Errorf("%d reports are left, %v", len(left), err)
	}
}
