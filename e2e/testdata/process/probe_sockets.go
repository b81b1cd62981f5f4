package main

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// greet listens on a Unix socket, and sends each client a text.
func greet(path, text string) *net.UnixListener {
	ln := must(net.Listen("unix", path))
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			io.WriteString(c, text)
			c.Close()
		}
	}()
	return ln.(*net.UnixListener)
}

func greeting(path string) string {
	c, err := net.Dial("unix", path)
	if err != nil {
		return cause(err)
	}
	defer c.Close()
	return string(must(io.ReadAll(c)))
}

func init() {
	same("unix-file", func() string {
		ln := greet("plain.sock", "hello")
		return say(os.Chmod("plain.sock", 0o770), must(os.Stat("plain.sock")).Mode().Type(), greeting("./plain.sock"),
			cause(errOf(net.Listen("unix", "plain.sock"))), ln.Close(), get("plain.sock"), greeting("plain.sock"))
	})
	same("unix-replaced", func() string {
		dir := newDir()
		defer greet(dir+"a", "first").Close()
		moved := os.Rename(dir+"a", dir+"b")
		defer greet(dir+"a", "second").Close()
		return say(moved, greeting(dir+"a"), greeting(dir+"b"), os.Remove(dir+"b"), greeting(dir+"b"))
	})
	same("unix-refused", func() string {
		dir := newDir()
		ln := greet(dir+"left", "")
		ln.SetUnlinkOnClose(false)
		return say(ln.Close(), greeting(dir+"left"), greeting(put(dir+"file", "")),
			cause(errOf(net.Listen("unix", dir+"file"))), cause(errOf(net.Listen("unix", dir+"missing/s"))))
	})
	same("unix-abstract", func() string {
		name := "@" + newDir()
		defer greet(name, "hello").Close()
		return greeting(name)
	})
	same("udp-to-itself", func() string {
		c := must(net.ListenPacket("udp", "127.0.0.1:0"))
		defer c.Close()
		c.SetDeadline(time.Now().Add(time.Minute))
		must(c.WriteTo([]byte("ping"), c.LocalAddr()))
		n, _, err := c.ReadFrom(make([]byte, 9))
		return say(n, err)
	})
	same("udp-on-the-port-of-tcp", func() string {
		c := must(net.ListenPacket("udp", "127.0.0.1:0"))
		defer c.Close()
		if ln, err := net.Listen("tcp", c.LocalAddr().String()); err == nil {
			ln.Close()
		} else if runtime.GOOS == "wasip1" { // on a host, another program may have that port
			return "TCP: " + cause(err)
		}
		return cause(errOf(net.ListenPacket("udp", c.LocalAddr().String())))
	})
	same("dns-own-server", func() string {
		var asked atomic.Bool
		refusing := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
			asked.Store(true)
			return nil, errors.New("no name server")
		}}
		_, err := refusing.LookupTXT(context.Background(), "shop.test.")
		return say(asked.Load(), strings.HasSuffix(say(err), "no name server"))
	})
	same("dns-server-of-the-host", func() string {
		patient := &net.Resolver{PreferGo: true, Dial: (&net.Dialer{Timeout: time.Minute}).DialContext}
		return say(slices.Contains(must(patient.LookupHost(context.Background(), "localhost")), "127.0.0.1"))
	})
	noUDP := probe{Why: "it is an error", Here: "have no UDP", Log: "nothing is sent to"}
	differs("udp-dial", noUDP, func() string { return cause(errOf(net.Dial("udp", os.Getenv("PROBE_UDP")))) })
	differs("udp-send", noUDP, func() string {
		c := must(net.ListenPacket("udp", "127.0.0.1:0"))
		defer c.Close()
		return cause(errOf(c.WriteTo([]byte("ping"), must(net.ResolveUDPAddr("udp", os.Getenv("PROBE_UDP"))))))
	})
}
