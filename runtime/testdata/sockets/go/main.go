// Answers HTTP requests by talking to the server in SERVER, which returns all that it receives.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmnet"
)

const dialer = wasmnet.Dialer("tcp")

var conn net.Conn // a reused guest keeps it

var actions = map[string]func() (any, error){
	"/ping": ping,
	"/again": func() (any, error) { // replaces a connection that has failed
		if _, err := ping(); err == nil {
			return nil, errors.New("the old connection works")
		}
		conn.Close()
		var err error
		if conn, err = dialer.Dial("tcp", os.Getenv("SERVER")); err != nil {
			return nil, err
		}
		return ping()
	},
	"/large": func() (any, error) { // more than all buffers hold, so both goroutines must take turns
		sent := make([]byte, 12<<20)
		rand.Read(sent)
		go func() {
			conn.Write(sent)
			conn.(interface{ CloseWrite() error }).CloseWrite()
		}()
		var got bytes.Buffer
		got.Grow(len(sent) + bytes.MinRead)
		_, err := got.ReadFrom(conn)
		return bytes.Equal(got.Bytes(), sent), err
	},
	"/deadline": func() (any, error) {
		conn.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || !err.(net.Error).Timeout() {
			return nil, err
		}
		conn.SetReadDeadline(time.Time{})
		return ping()
	},
	"/close": func() (any, error) {
		time.AfterFunc(10*time.Millisecond, func() { conn.Close() })
		_, err := conn.Read(make([]byte, 1))
		return errors.Is(err, net.ErrClosed), nil
	},
	"/canceled": func() (any, error) {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_, err := dialer.DialContext(ctx, "tcp", os.Getenv("SERVER"))
		return errors.Is(err, context.Canceled), nil
	},
	"/remote": func() (any, error) { return conn.RemoteAddr(), nil },
	"/wait":   func() (any, error) { return conn.Read(make([]byte, 1)) },
	"/last":   func() (any, error) { return conn.Write(make([]byte, 100_000)) },
	"/many": func() (any, error) {
		var all []net.Conn
		for {
			c, err := dialer.Dial("tcp", os.Getenv("SERVER"))
			if err != nil {
				return fmt.Sprint(len(all), errors.Is(err, wasmatrix.ErrExhausted)), nil
			}
			all = append(all, c)
		}
	},
}

func ping() (any, error) {
	b := []byte("ping")
	if _, err := conn.Write(b); err != nil {
		return nil, err
	}
	clear(b)
	_, err := io.ReadFull(conn, b)
	return string(b), err
}

func init() {
	wasmhttp.Handle(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var result any
		var err error
		if conn == nil {
			conn, err = dialer.Dial("tcp", os.Getenv("SERVER"))
		}
		if err == nil {
			result, err = actions[r.URL.Path]()
		}
		if errors.Is(err, wasmatrix.ErrPermissionDenied) {
			fmt.Fprint(w, "denied: ")
		}
		if err != nil {
			result, conn = err, nil
		}
		fmt.Fprint(w, result)
	}))
}

func main() {}
