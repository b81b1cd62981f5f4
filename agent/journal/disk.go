package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// diskError returns an error that says what failed, where, and what to do about it.
func diskError(op, path string, err error) error {
	var of *fs.PathError
	if errors.As(err, &of) {
		err = of.Err // its path may be the one before a rename
	}
	return fmt.Errorf("journal: %s %s: %w; %s", op, path, err, Advice(filepath.Dir(path), err))
}

// Advice returns what to do about an error of the disk with a directory.
func Advice(dir string, err error) string {
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return "free space on the disk of " + dir
	case errors.Is(err, syscall.EROFS):
		return "mount the disk of " + dir + " writable; a disk that became read-only may be failing"
	case errors.Is(err, fs.ErrPermission):
		return "make " + dir + " writable for the user that runs wasmatrix"
	default:
		return "check the disk of " + dir + " and the kernel log"
	}
}

const (
	damagedInfix = ".damaged-" // followed by the Unix time
	maxDamaged   = 3
)

// keepAside gives the damaged file a second name before it is replaced, so that someone can examine
// it. It keeps only the newest of these files. Errors are logged: they are no reason to run without
// a journal.
func (w *writer) keepAside() {
	j := w.journal
	times, err := damagedFiles(j.cfg.Dir)
	if err != nil {
		j.log.Warn("could not keep the damaged journal aside", "path", j.path, "err", err)
		return
	}
	now := time.Now().Unix()
	if n := len(times); n > 0 {
		now = max(now, times[n-1]+1) // unique, even if the clock was set back
	}
	if err := os.Link(j.path, damagedPath(j.path, now)); err != nil {
		j.log.Warn("could not keep the damaged journal aside", "path", j.path, "err", err)
		return
	}
	j.log.Info("kept the damaged journal aside", "path", damagedPath(j.path, now))
	times = append(times, now)
	for _, at := range times[:max(0, len(times)-maxDamaged)] {
		if err := os.Remove(damagedPath(j.path, at)); err != nil {
			j.log.Warn("could not remove an old damaged journal", "err", err)
		}
	}
}

// damagedFiles returns the times in the names of the files kept aside, oldest first.
func damagedFiles(dir string) ([]int64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var times []int64
	for _, e := range entries {
		if digits, ok := strings.CutPrefix(e.Name(), fileName+damagedInfix); ok {
			if at, err := strconv.ParseInt(digits, 10, 64); err == nil { // otherwise it is not our file
				times = append(times, at)
			}
		}
	}
	slices.Sort(times)
	return times, nil
}

func damagedPath(path string, at int64) string {
	return path + damagedInfix + strconv.FormatInt(at, 10)
}
