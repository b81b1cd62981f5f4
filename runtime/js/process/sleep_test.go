package process_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// SIGTERM waits for the answer to a query, but not for an idle connection in a pool.
func TestProcessRestsBesideAnIdleConnection(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	server, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer server.Close()
	providers, address := jstest.OpenProviders(t, false), server.Addr().String()
	providers.Grants = []string{"tcp=tcp:connect:" + address}
	process, session := &runtime.Process{Guest: live.New()}, providers.Session()
	module := jstest.Compile(t, jstest.App{
		Settings: script.Settings{Process: true, Node: true, NodeTimers: true},
		Source: `import net from 'node:net'; const [host, port] = '` + address + `'.split(':');
			const socket = net.connect(+port, host).on('data', (data) => data == '?' && socket.write('query'))`,
	})
	engine, _ := jstest.Engine() // Compile has checked it
	ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
	defer stop()
	guest, err := engine.Instantiate(ctx, module, runtime.Spec{Process: process, Session: session, MemoryLimit: 256 << 20})
	must(err)
	ended := make(chan runtime.Exit)
	go func() { ended <- guest.Run(ctx) }()
	defer func() { stop(); <-ended }()
	conn, err := server.Accept()
	must(err)
	defer conn.Close()

	for _, step := range []struct {
		sent string
		want capability.Activity
	}{
		{"hello", capability.Activity{Listens: true}},
		{"?", capability.Activity{Listens: true, AwaitsReply: true}},
		{"rows", capability.Activity{Listens: true}},
	} {
		_, err := conn.Write([]byte(step.sent))
		must(err)
		for _, rests := process.Rests(); !rests || session.Activity() != step.want; _, rests = process.Rests() {
			if !retry.Pause(ctx, time.Millisecond) {
				t.Fatalf("after %q, it rests: %t, with %+v", step.sent, rests, session.Activity())
			}
		}
	}
}
