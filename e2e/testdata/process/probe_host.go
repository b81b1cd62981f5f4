package main

import (
	"io"
	"mime"
	"os"
	"os/exec"
	"os/signal"
	"os/user"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

func init() {
	carry := func(r, w *os.File) string {
		go func() {
			defer w.Close()
			w.Write(make([]byte, 1<<20))
		}()
		return say(must(r.Stat()).Mode(), must(io.Copy(io.Discard, r)), errOf(r.Seek(0, 0)))
	}
	same("pipe-carries", withPipe(carry))
	same("pipe-blocking", withPipe(func(r, w *os.File) string { return say(r.Fd() != w.Fd(), carry(r, w)) }))
	same("pipe-ends", withPipe(func(r, w *os.File) string {
		r.SetReadDeadline(time.Now().Add(time.Millisecond))
		late := errOf(r.Read([]byte{0}))
		r.SetReadDeadline(time.Time{})
		closed := make(chan error)
		time.AfterFunc(time.Millisecond, func() { closed <- r.Close() })
		return say(late, errOf(r.Read([]byte{0})), <-closed, errOf(w.WriteString("x")))
	}))
	same("host-signals", func() string {
		got := make(chan os.Signal, 1)
		signal.Notify(got, syscall.SIGHUP, syscall.SIGUSR1)
		defer signal.Stop(got)
		return say(syscall.Kill(os.Getpid(), 0), must(os.FindProcess(os.Getpid())).Signal(syscall.SIGHUP), <-got,
			unix.Kill(os.Getpid(), unix.SIGUSR2), unix.Kill(os.Getpid(), unix.SIGUSR1), <-got)
	})
	same("host-names", func() string {
		return say(errOf(os.Hostname()), errOf(os.UserCacheDir()), errOf(exec.LookPath(os.Args[0])))
	})
	same("host-etc", func() string { // the machine may lack these entries in /etc
		return say(runtime.GOOS == "linux" || errOf(user.Current()) == nil && mime.TypeByExtension(".woff2") == "font/woff2")
	})
	same("host-open-files", func() string {
		var limit syscall.Rlimit
		return say(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit), syscall.Setrlimit(unix.RLIMIT_NOFILE, &limit))
	})
	differs("host-memory-limit", probe{Why: "Go collects garbage before the memory is full", Here: "402653184"},
		func() string { return say(debug.SetMemoryLimit(-1)) })
	noPrograms := probe{Why: "an error that says so", Here: "can't run other programs"}
	differs("host-command", noPrograms, func() string { return say(exec.Command("/bin/sh", "-c", ":").Run()) })
	differs("host-command-in-path", noPrograms, func() string { return say(exec.Command("no-such-program").Run()) })
	differs("host-exec", noPrograms, func() string { return say(syscall.Exec("/no/such/program", nil, nil)) })
	differs("host-other-calls", probe{Why: "an error that says so", Here: "not implemented"},
		func() string { return say(unix.Mkfifo(newDir()+"fifo", 0o600)) })
}

func withPipe(run func(r, w *os.File) string) func() string {
	return func() string {
		r, w, err := os.Pipe()
		defer must(r, err).Close()
		defer w.Close()
		return run(r, w)
	}
}
