package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/alexflint/go-filemutex"
	"github.com/edsrzf/mmap-go"
	"github.com/go-git/go-billy/v5/osfs"
	"github.com/gofrs/flock"
	"github.com/rogpeppe/go-internal/lockedfile"
)

// locking has the libraries that choose their locks and mappings by GOOS.
var locking = map[string]check{
	"gofrs/flock": {"true false true", func() any {
		first, second := flock.New("/tmp/flock"), flock.New("/tmp/flock")
		defer second.Close()
		got, also := must(first.TryLock()), must(second.TryRLock())
		ok(first.Unlock())
		return fmt.Sprint(got, also, must(second.TryLock()))
	}},
	"go-filemutex": {"true", func() any {
		first, second := must(filemutex.New("/tmp/filemutex")), must(filemutex.New("/tmp/filemutex"))
		defer second.Close()
		defer first.Close()
		ok(first.Lock())
		return errors.Is(second.TryLock(), filemutex.AlreadyLocked)
	}},
	"lockedfile": {"true", func() any {
		lock := func() func() { return must(lockedfile.MutexAt("/tmp/lockedfile").Lock()) }
		return excludes(lock)
	}},
	"go-billy": {"true", func() any {
		return excludes(func() func() {
			f := must(osfs.New("/tmp").Create("billy"))
			ok(f.Lock())
			return func() { ok(f.Close()) }
		})
	}},
	"mmap-go": {"mapped", func() any {
		ok(os.WriteFile("/tmp/mmap", []byte("mapped"), 0o600))
		f := must(os.Open("/tmp/mmap"))
		defer f.Close()
		m := must(mmap.Map(f, mmap.RDONLY, 0))
		defer m.Unmap()
		return string(m)
	}},
}

// excludes reports whether a second caller gets a lock only after the first has released it.
func excludes(lock func() (unlock func())) bool {
	unlock, released := lock(), make(chan struct{})
	time.AfterFunc(100*time.Millisecond, func() {
		close(released)
		unlock()
	})
	defer lock()()
	select {
	case <-released:
		return true
	default:
		return false
	}
}
