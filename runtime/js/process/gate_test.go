package process_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// Scripts and Go programs write to their sockets without the session.
func TestSocketsWaitAtTheGate(t *testing.T) {
	t.Parallel()
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	server, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer server.Close()
	providers, address := jstest.OpenProviders(t, false), server.Addr().String()
	providers.Grants = []string{"tcp=tcp:connect:" + address}
	life, kill := context.WithCancel(t.Context())
	kill() // so a closed gate refuses at once
	gate, session := capability.NewGate(life), providers.Session()
	session.Gate = gate

	var all sockets.Set
	changed := make(chan struct{}, 16)
	socket, err := all.Connect(t.Context(), session, "tcp", address, func() { changed <- struct{}{} })
	must(err)
	conn, err := server.Accept()
	must(err)
	defer conn.Close()
	<-changed
	gate.OpenUntil(time.Now())
	_, err = socket.Write([]byte("late"))
	all.Close()
	got, unread := io.ReadAll(conn)
	must(err, unread)
	if len(got) > 0 {
		t.Errorf("the server got %q", got)
	}

	var output bytes.Buffer
	process := &runtime.Process{Guest: live.New()}
	module := jstest.Compile(t, jstest.App{
		Settings: script.Settings{Process: true, Node: true, NodeTimers: true},
		Source: `import net from 'node:net'; const [host, port] = '` + address + `'.split(':');
			net.connect(+port, host, () => process.exit()).on('error', (e) => console.log(e.message))`,
	})
	engine, _ := jstest.Engine() // Compile has checked it
	guest, err := engine.Instantiate(t.Context(), module,
		runtime.Spec{Process: process, Session: providers.Session(), MemoryLimit: 256 << 20, Stdout: &output, Stderr: &output})
	must(err)
	process.Gate = gate // only for the operations: the guest itself must run
	guest.Run(t.Context())
	if !strings.Contains(output.String(), capability.ErrWithheld.Message) {
		t.Errorf("the script got %q", &output)
	}
}

func TestLongWriteStopsAtTheGate(t *testing.T) {
	t.Parallel()
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	providers, address := jstest.OpenProviders(t, false), server.Addr().String()
	providers.Grants = []string{"tcp=tcp:connect:" + address}
	life, kill := context.WithCancel(t.Context())
	kill() // so a closed gate refuses at once
	session := providers.Session()
	session.Gate = capability.NewGate(life)
	go func() { // the script reports all errors
		if conn, err := server.Accept(); err == nil {
			defer conn.Close()
			_, _ = io.CopyN(io.Discard, conn, 1)
			session.Gate.OpenUntil(time.Now())
			_, _ = io.Copy(io.Discard, conn)
		}
	}()
	module := jstest.Compile(t, jstest.App{
		Settings: script.Settings{Process: true, Node: true, NodeTimers: true},
		Source: `import net from 'node:net'; const [host, port] = '` + address + `'.split(':');
			net.connect(+port, host).on('error', (e) => console.log(e.message)).end(Buffer.alloc(32 << 20))`,
	})
	var output bytes.Buffer
	engine, _ := jstest.Engine() // Compile has checked it
	guest, err := engine.Instantiate(t.Context(), module, runtime.Spec{
		Process: &runtime.Process{Guest: live.New()}, Session: session, MemoryLimit: 256 << 20, Stdout: &output, Stderr: &output,
	})
	if err != nil {
		t.Fatal(err)
	}
	guest.Run(t.Context())
	if !strings.Contains(output.String(), capability.ErrWithheld.Message) {
		t.Errorf("the script got %q", &output)
	}
}
