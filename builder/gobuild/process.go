package gobuild

import (
	"io/fs"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest"
)

// processHooks connect package net, signals, syncs and root certificates with the node. Unlike
// those of a pool, most depend on names that Go may change. Then the build fails, and says so.
var processHooks = append([]hook{
	listenHook, listenTCPHook, clientHook,
	{"net", "netFD", "", "wasmatrix Conn; wasmatrixClosed func()", ""},
	{"net", "netFD", "accept", "$0.wasmatrixAccepts()", ""},
	{"net", "netFD", "Close", "if $0.wasmatrixClosed != nil { $0.wasmatrixClosed() }", ""},
	delegate("Read", "n, err := c.Read($1); return n, wasmatrixCause(err)"),
	delegate("Write", "n, err := c.Write($1); return n, wasmatrixCause(err)"),
	delegate("Close", "runtime.SetFinalizer($0, nil); return wasmatrixCause(c.Close())"),
	delegate("closeRead", "return nil"),
	delegate("closeWrite", "return c.(interface{ CloseWrite() error }).CloseWrite()"),
	delegate("SetDeadline", "return c.SetDeadline($1)"),
	delegate("SetReadDeadline", "return c.SetReadDeadline($1)"),
	delegate("SetWriteDeadline", "return c.SetWriteDeadline($1)"),
	{
		"net", "", "socket",
		"if $8 != nil && $3 != syscall.AF_UNIX && WasmatrixConnect != nil && $1.Value(wasmatrixOwn{}) == nil " +
			"{ return wasmatrixSocket($1, $8, $9) }; $9 = nil", "",
	},
	lookupHook("lookupIP", "WasmatrixLookup($1, $2, $3)"),
	lookupHook("lookupHost", `wasmatrixHosts(WasmatrixLookup($1, "ip", $2))`),
	lookupHook("lookupTXT", `WasmatrixRecords($1, "TXT", $2)`),
	lookupHook("lookupAddr", `WasmatrixRecords($1, "PTR", $2)`),
	lookupHook("lookupCNAME", `wasmatrixCNAME(WasmatrixRecords($1, "CNAME", $2))`),
	lookupHook("lookupNS", `wasmatrixNS(WasmatrixRecords($1, "NS", $2))`),
	lookupHook("lookupMX", `wasmatrixMX(WasmatrixRecords($1, "MX", $2))`),
	lookupHook("lookupSRV", "wasmatrixSRV($1, $2, $3, $4)"),
	{
		"os/signal", "", "Notify", "if $1 != nil { WasmatrixSignals($1, true, $2); return }",
		"var WasmatrixSignals = func(chan<- os.Signal, bool, []os.Signal) {}",
	},
	{"os/signal", "", "Stop", "if $1 != nil { WasmatrixSignals($1, false, nil) }", ""},
	{"os/signal", "", "Reset", "WasmatrixSignals(nil, false, $1)", ""},
	{"os/signal", "", "Ignore", "WasmatrixSignals(nil, true, $1)", ""},
	{"internal/poll", "FD", "Pread", "$0.wasmatrixLoad($2, len($1))", awaitContent},
	{"syscall", "", "Fsync", "if WasmatrixSync != nil { return WasmatrixSync() }", "var WasmatrixSync func() error"},
	{
		"crypto/x509", "", "loadSystemRoots", "if WasmatrixRoots != nil { return WasmatrixRoots() }",
		"var WasmatrixRoots func() (*CertPool, error)",
	},
}, socketOptions()...)

// awaitContent lets other goroutines run while the node fetches a part of a volume's file. Go's
// Read polls by itself, but ReadAt doesn't. The read that follows reports all errors.
const awaitContent = `//go:wasmimport wasi_snapshot_preview1 fd_advise
func wasmatrixAdvise(fd int32, at, size int64, advice int32) syscall.Errno

func (fd *FD) wasmatrixLoad(at int64, size int) {
	const willNeed = 3
	missing := func() bool { return wasmatrixAdvise(int32(fd.Sysfd), at, int64(size), willNeed) == syscall.EAGAIN }
	if !fd.pd.pollable() || !missing() || fd.readLock() != nil {
		return
	}
	defer fd.readUnlock()
	if fd.pd.prepareRead(true) == nil && missing() {
		fd.pd.waitRead(true)
	}
}`

// delegate passes a method of Go's sockets on to the node's connection c.
func delegate(method, statement string) hook {
	return hook{"net", "netFD", method, "if c := $0.wasmatrix; c != nil { " + statement + " }", ""}
}

// lookupHook replaces the result of a method of Go's resolver, unless that has a name server of
// its own.
func lookupHook(method, result string) hook {
	return hook{"net", "Resolver", method, "if WasmatrixLookup != nil && $0.wasmatrixAsksHost($1) { return " + result + " }", ""}
}

// socketOptions succeed without an effect. The node has the sockets, and keeps them alive.
func socketOptions() (all []hook) {
	for receiver, methods := range map[string][]string{
		"TCPConn": {"SetKeepAlive", "SetKeepAlivePeriod", "SetKeepAliveConfig", "SetLinger", "SetNoDelay"},
		"conn":    {"SetReadBuffer", "SetWriteBuffer"},
	} {
		for _, method := range methods {
			all = append(all, hook{"net", receiver, method, "if $0.ok() { return nil }", ""})
		}
	}
	return all
}

var schedulerHook = hook{"runtime", "", "findRunnable", "if wasmatrixDue { wasmatrixPoll() }", ""}

// withoutPreemption is for versions of Go whose scheduler doesn't fit.
const withoutPreemption = `package runtime

import "unsafe"

func WasmatrixPreemption() (running, due unsafe.Pointer) { return nil, nil }
`

// addToStdlib adds the files that the hooks of a process call.
func addToStdlib(files overlay, p *program, preempts bool) error {
	for _, pkg := range []string{"net", "runtime"} {
		source, err := fs.ReadFile(guest.Source, "_std/"+pkg+".go")
		if err != nil {
			return err
		}
		files[filepath.Join(p.find(pkg).Dir, addedFile)] = string(source)
	}
	if runtime := p.find("runtime"); !preempts || schedulerHook.addTo(runtime, files) != nil {
		files[filepath.Join(runtime.Dir, addedFile)] = withoutPreemption
	}
	return nil
}

// The files of package glue for a process.
const (
	processGlue = `package glue

import (
	"net"
	"runtime"
	"syscall"

	"` + guestPath + `/network"
	"` + guestPath + `/process"
)

func init() {
	net.WasmatrixListen, net.WasmatrixRawConn = network.Listen, network.RawConn{}
	net.WasmatrixAccepts, net.WasmatrixConnect, net.WasmatrixLookup = process.Accepts, process.Connect, process.Lookup
	net.WasmatrixRecords, syscall.WasmatrixSync = process.Records, process.Sync
	syscall.WasmatrixSignal = process.Deliver
	process.Start(runtime.WasmatrixPreemption())
}
`
	signalGlue = `package glue

import (
	"os/signal"

	"` + guestPath + `/process"
)

func init() { signal.WasmatrixSignals = process.Signals }
`
	rootsGlue = `package glue

import (
	"crypto/x509"
	"os"
	"path/filepath"

	"` + sdkPath + `/wasmprocess"
)

func init() {
	file, dirs := os.Getenv("SSL_CERT_FILE"), os.Getenv("SSL_CERT_DIR")
	if file != "" && dirs != "" { // Linux has its certificates in both places
		return
	}
	x509.WasmatrixRoots = func() (*x509.CertPool, error) {
		all, err := wasmprocess.RootCertificates()
		pool := x509.NewCertPool()
		for _, der := range all {
			if c, err := x509.ParseCertificate(der); err == nil {
				pool.AddCert(c)
			}
		}
		own := []string{file}
		for _, dir := range filepath.SplitList(dirs) {
			names, _ := filepath.Glob(dir + "/*")
			own = append(own, names...)
		}
		for _, name := range own {
			if pem, err := os.ReadFile(name); err == nil {
				pool.AppendCertsFromPEM(pem)
			}
		}
		return pool, err
	}
}
`
	sqliteGlue = `package glue

import (
	"` + guestPath + `/sqlite"
	"` + sdkPath + `/wasmprocess"
)

func init() { sqlite.Locate = wasmprocess.Database }
`
)
