//go:build all

package agent

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A version that couldn't start used to keep the visitors waiting for one or five minutes.
func TestStalledStartFailsEarlyIfThereIsAVersionToGoBackTo(t *testing.T) {
	t.Parallel()
	node := nodeForProcesses(t)
	prelude := fmt.Sprintf(`%s; let ready = false;
		const serve = (f) => process.getBuiltinModule('http').createServer(f).listen(1), ok = (q, r) => r.end();
		const later = (f) => setTimeout(f, %d), until = (status) => serve((q, r) => r.writeHead(ready ? 200 : status).end());
		const calls = () => setInterval(() => db.exec('SELECT 1'), 1000);
		// This timer falls behind each request, as a real one can if it keeps step with the checks.
		let timer; const rarely = () => { db.exec('SELECT 1'); clearInterval(timer); timer = calls() };`,
		opensDatabase, (idleWithin + 3*time.Second).Milliseconds())
	const sleeps = "later(() => serve(ok))"
	var starts sync.WaitGroup // they only wait, so they needn't take turns as parallel tests do
	for name, c := range map[string]struct {
		source, failure string
		change          func(*pb.InstanceSpec)
	}{
		"idles": {
			source:  "process.on('SIGTERM', () => {}); setInterval(() => console.log('soon'), 1000)",
			failure: "has not listened on a TCP port, and has made no progress for 8s; if the start needs longer, set --start-timeout",
		},
		"never answers": {source: "serve(() => {})", failure: "does not answer a request"},
		"fails its check": {
			source:  "serve((q, r) => { db.exec('SELECT 1'); r.writeHead(500).end() })",
			failure: "GET / (--http-check) has failed for 5s, while the server made no progress: status 500",
		},
		"migrates first":     {source: "calls();" + sleeps},
		"migrates meanwhile": {source: "calls(); until(500); later(() => ready = true)"},
		"calls at checks":    {source: "serve((q, r) => r.writeHead(rarely() ?? ready ? 200 : 500).end()); later(() => ready = true)"},
		"computes":           {source: "setInterval(() => { for (const t = Date.now(); Date.now() < t + 100;); }, 1000);" + sleeps},
		"retries a service":  {source: "setInterval(() => fetch('http://billing.invalid/').catch(() => {}), 2000);" + sleeps},
		"warms up":           {source: "until(503); later(() => ready = true)"},
		"has a timeout":      {source: sleeps, change: func(s *pb.InstanceSpec) { s.StartTimeout = durationpb.New(time.Hour) }},
		"is the first":       {source: sleeps, change: func(s *pb.InstanceSpec) { s.Replaces = nil }},
		"has served":         {source: sleeps, change: func(s *pb.InstanceSpec) { s.HasServed = true }},
	} {
		starts.Go(func() {
			t.Run(name, func(t *testing.T) {
				_, err := node.launch(t, prelude+c.source, func(s *pb.InstanceSpec) {
					withoutVolume(s)
					s.HttpCheck, s.Replaces = "/", []string{newID()}
					if c.change != nil {
						c.change(s)
					}
				})
				if (err != nil) != (c.failure != "") || !strings.Contains(fmt.Sprint(err), c.failure) {
					t.Errorf("got %v, want %q", err, c.failure)
				}
			})
		})
	}
	starts.Wait()
}
