package crashlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

const (
	// maxCrashes is how often a guest may crash the node. One crash may have another cause, such as
	// a lack of memory, and only have struck the guest's goroutine.
	maxCrashes = 2
	// countsFor is how long a crash counts.
	countsFor = 24 * time.Hour
	// maxReports and maxBytes limit the reports on disk. The crashed goroutine comes first in each.
	maxReports, maxBytes = 50, 256 << 10
	// pending is the file that gets the report of the running process.
	pending = "pending"
	// nameLayout names the other reports by their time.
	nameLayout = "20060102T150405.000000Z.log"
)

// Log holds the crashes of earlier processes. The zero value has none.
type Log struct {
	byGuest map[Guest][]report
}

type report struct {
	path string
	at   time.Time
}

// Guest identifies the guests of all instances with one name and module.
type Guest string

// GuestOf returns the identity of an instance's guests.
func GuestOf(name, moduleHash string) Guest {
	return Guest(fmt.Sprintf("%s@%.12s", name, strings.TrimPrefix(moduleHash, "sha256:")))
}

// Labels returns the context that goroutines pass to [pprof.SetGoroutineLabels] to run the guest.
func (g Guest) Labels() context.Context {
	return pprof.WithLabels(context.Background(), pprof.Labels("guest", string(g)))
}

// Open reads the reports in a directory, and makes this process write its own there. Even with an
// error, the log has all reports that could be read.
func Open(dir string, log *slog.Logger) (Log, error) {
	l := Log{byGuest: map[Guest][]report{}}
	err := errors.Join(atomicfile.MkdirAll(dir), keepPending(dir, log))
	if err == nil {
		err = capture(filepath.Join(dir, pending))
	}
	return l, errors.Join(err, l.read(dir))
}

// keepPending keeps the report of the previous process, if that has crashed.
func keepPending(dir string, log *slog.Logger) error {
	from := filepath.Join(dir, pending)
	info, err := os.Stat(from)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	to := filepath.Join(dir, info.ModTime().UTC().Format(nameLayout))
	if err := errors.Join(os.Truncate(from, min(info.Size(), maxBytes)), os.Rename(from, to)); err != nil {
		return err
	}
	guest, err := culprit(to)
	log.Error("this node has crashed before this start; please report that, with the file", "path", to, "name", guest)
	return err
}

// capture makes Go write the report of a crash to a file, too.
func capture(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(debug.SetCrashOutput(f, debug.CrashOptions{}), f.Close())
}

// read reads the newest reports, and deletes the others.
func (l Log) read(dir string) error {
	files, err := os.ReadDir(dir)
	errs, found := []error{err}, 0
	for _, f := range slices.Backward(files) {
		at, err := time.Parse(nameLayout, f.Name())
		if err != nil {
			continue
		}
		path := filepath.Join(dir, f.Name())
		if found++; found > maxReports {
			errs = append(errs, os.Remove(path))
			continue
		}
		guest, err := culprit(path)
		l.byGuest[guest], errs = append(l.byGuest[guest], report{path, at}), append(errs, err)
	}
	return errors.Join(errs...)
}

var (
	// firstGoroutine skips goroutine 0, which is the stack of Go's scheduler.
	firstGoroutine = regexp.MustCompile(`(?m)^goroutine [1-9].*$`)
	// runningGuest matches the labels as Go 1.27 prints them, and Go 1.26 in older reports.
	runningGuest = regexp.MustCompile(`\[running\b.*\bguest"?: "([^"]+)"`)
)

// culprit returns the guest whose goroutine has crashed, or "".
func culprit(path string) (Guest, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(f, maxBytes))
	err = errors.Join(err, f.Close())
	// People and watchdogs send these signals to see what a process does.
	sent := bytes.HasPrefix(text, []byte("SIGQUIT")) || bytes.HasPrefix(text, []byte("SIGABRT"))
	if label := runningGuest.FindSubmatch(firstGoroutine.Find(text)); label != nil && !sent {
		return Guest(label[1]), err
	}
	return "", err
}

// Check returns an error if a guest has crashed this node too often to run again.
func (l Log) Check(g Guest, now time.Time) error {
	var paths []string
	for _, r := range l.byGuest[g] {
		if _, err := os.Stat(r.path); now.Sub(r.at) < countsFor && !errors.Is(err, fs.ErrNotExist) {
			paths = append(paths, r.path)
		}
	}
	if len(paths) < maxCrashes {
		return nil
	}
	return fmt.Errorf("its guest has crashed this node %d times within a day, which is a defect of wasmatrix: please report it "+
		"with %s. To run it here again, change the module or delete these files", len(paths), strings.Join(paths, " and "))
}
