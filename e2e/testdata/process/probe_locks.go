package main

import (
	"os"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

func init() {
	same("lock-waits", func() string {
		tally := put(newDir()+"tally", "")
		var writers sync.WaitGroup
		for range 8 {
			writers.Go(func() {
				f := must(os.Open(tally))
				defer f.Close()
				must(0, syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
				before := get(tally)
				runtime.Gosched()
				put(tally, before+"|")
			})
		}
		writers.Wait()
		return get(tally)
	})
	same("lock-shared", withTwoDescriptors(func(a, b *os.File) string {
		try := func(f *os.File, how int) error { return unix.Flock(int(f.Fd()), how|unix.LOCK_NB) }
		return say(try(a, unix.LOCK_SH), try(b, unix.LOCK_SH), try(a, unix.LOCK_EX) == syscall.EWOULDBLOCK, try(b, unix.LOCK_UN),
			try(a, unix.LOCK_EX), try(b, unix.LOCK_SH), a.Close(), try(b, unix.LOCK_EX), try(a, unix.LOCK_EX), try(b, 0))
	}))
	same("lock-ranges", withTwoDescriptors(func(a, b *os.File) string {
		try := func(f *os.File, command int, kind int16, from, size int64) string {
			l := unix.Flock_t{Type: kind, Start: from, Len: size}
			err := unix.FcntlFlock(f.Fd(), command, &l)
			return say(err, l.Type, l.Start, l.Len, ";")
		}
		const own, ofProcess = unix.F_OFD_SETLK, syscall.F_SETLK
		return say(try(a, own, unix.F_WRLCK, 0, 30), try(b, own, unix.F_RDLCK, 29, 0), try(a, own, syscall.F_UNLCK, 10, 10),
			try(b, own, syscall.F_WRLCK, 20, -10), try(b, unix.F_OFD_GETLK, unix.F_RDLCK, 15, 0),
			try(a, ofProcess, unix.F_WRLCK, 40, 0), try(b, ofProcess, unix.F_WRLCK, 40, 0), try(b, own, unix.F_WRLCK, 50, 1),
			a.Close(), try(b, own, unix.F_WRLCK, 0, 0))
	}))
}

// withTwoDescriptors opens a new file twice for a probe.
func withTwoDescriptors(run func(a, b *os.File) string) func() string {
	return func() string {
		name := newDir() + "file"
		a, b := must(os.Create(name)), must(os.Create(name))
		defer a.Close()
		defer b.Close()
		return run(a, b)
	}
}
