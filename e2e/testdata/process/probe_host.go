package main

import (
	"io"
	"mime"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"os/user"
	"runtime"
	"runtime/debug"
	"strconv"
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
	same("host-users", func() string {
		own, root := must(user.Current()), must(user.Lookup("root"))
		return say(must(user.LookupId(own.Uid)).Username == own.Username, must(user.LookupGroupId(own.Gid)).Gid == own.Gid,
			len(must(own.GroupIds())) > 0, root.Uid, must(user.LookupGroup("root")).Gid,
			errOf(user.Lookup("no-such-user")), errOf(user.LookupGroupId("54321")))
	})
	same("host-uname", func() string {
		var u unix.Utsname
		return say(unix.Uname(&u), unix.ByteSliceToString(u.Sysname[:]), unix.ByteSliceToString(u.Nodename[:]) == must(os.Hostname()))
	})
	same("host-loopback", func() string {
		lo := must(net.InterfaceByName("lo"))
		return say(lo.Flags, must(lo.Addrs())[0], must(net.InterfaceByIndex(lo.Index)).Name, errOf(net.InterfaceByIndex(9999)))
	})
	own := probe{Why: "the address exists only in the process", Here: "eth0 true 6 true <nil> 200 200"}
	differs("host-address", own, func() string {
		if runtime.GOOS == "linux" { // the machine may have only loopback
			return "that of the machine"
		}
		eth, host := must(net.Interfaces())[1], must(os.Hostname())
		ip := must(net.InterfaceAddrs())[1].(*net.IPNet).IP
		l := must(net.Listen("tcp", ":0"))
		defer l.Close()
		go http.Serve(l, nil)
		port := ":" + strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
		defer must(net.Dial("tcp", host+port)).Close()
		status := func(host string) int {
			response := must(http.Get("http://" + host + port + "/probes"))
			defer response.Body.Close()
			return response.StatusCode
		}
		return say(eth.Name, ip.IsPrivate(), len(eth.HardwareAddr), must(net.LookupIP(host))[0].Equal(ip),
			must(net.Dial("tcp", ip.String()+port)).Close(), status(ip.String()), status(host))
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
