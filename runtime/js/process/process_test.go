package process_test

import (
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

func TestProcessesEndAsInNode(t *testing.T) {
	const serves = "const server = require('node:http').createServer().listen(1);"
	providers := jstest.OpenProviders(t, false)
	for name, c := range map[string]struct {
		source string
		code   int32
		output string
	}{
		"after its timers": {`setInterval(() => {}, 1).unref(); setTimeout(log, 5, 'late'); process.exitCode = 3;
			process.on('exit', log).once('beforeExit', () => setTimeout(log, 1, 'more'))`, 3, "^late\nmore\n3\n$"},
		"at once with exit":      {`try { process.exit(4) } finally { log('after') }`, 4, "^$"},
		"with an uncaught error": {`setTimeout(() => null.a); setInterval(() => {}, 1)`, 1, "^Uncaught TypeError"},
		"with a rejection":       {`Promise.reject(new Error('lost')); setInterval(() => {}, 1)`, 1, "has failed: Error: lost\n$"},
		"not with a listener": {`process.on('uncaughtException', log).on('unhandledRejection', () => log('rejected'));
			Promise.reject(1); setTimeout(() => { throw 'thrown' })`, 0, "^rejected\nthrown uncaughtException\n$"},
		"once with an error at the top": {`process.on('uncaughtException', log); await 0; throw 'top'`, 0, "^top \\w+\n$"},
		"if its top level is stuck":     {`await new Promise(() => {})`, 13, "nothing can settle"},
		"with advice for a handler":     {`export default { fetch() {} }`, 0, "remove the setting process"},
		"by SIGTERM":                    {serves, 143, "^$"},
		"after it has closed":           {serves + `process.on('SIGTERM', () => server.close(() => log('closed')))`, 0, "^closed\n$"},
	} {
		t.Run(name, func(t *testing.T) {
			process := &runtime.Process{Guest: live.New()}
			app := jstest.App{Source: "const { log } = console;" + c.source, Spec: runtime.Spec{Process: process}}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			go func() {
				select {
				case <-process.Listening():
					process.Post(live.Terminate, 0)
				case <-ctx.Done():
				}
			}()
			exit, output := providers.RunProcess(ctx, t, app)
			if exit != (runtime.Exit{HasCode: true, Code: c.code}) || !regexp.MustCompile(c.output).MatchString(output) {
				t.Errorf("got %+v and %q, want code %d and %q", exit, output, c.code, c.output)
			}
		})
	}
}

func TestFetchReachesTheServerOfItsProcess(t *testing.T) {
	_, output := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, jstest.App{Source: `
		const server = require('node:http').createServer((q, r) =>
			q.url == '/' ? r.writeHead(307, { location: '/echo' }).end() : q.pipe(r.setHeader('a', q.headers.host))).listen(3000);
		const r = await fetch('http://localhost:3000', { method: 'POST', body: 'ä' });
		console.log(r.url, r.headers.get('a'), await r.text());
		server.close()`})
	if want := "http://localhost:3000/echo localhost:3000 ä\n"; output != want {
		t.Errorf("got %q, want %q", output, want)
	}
}

// process.stdout.write threw for a string in `wasmatrix exec`.
func TestAttachedProcessWritesTextAsItIs(t *testing.T) {
	_, output := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, jstest.App{
		Source: `process.stdout.write('a'); process.stderr.write('62', 'hex')`, Spec: runtime.Spec{Attached: true},
	})
	if output != "ab" {
		t.Errorf("got %q", output)
	}
}
