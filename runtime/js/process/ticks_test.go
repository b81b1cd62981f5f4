package process_test

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

// The results are those of Node.js for a module.
func TestNextTickHasTheOrderOfNode(t *testing.T) {
	const helpers = `const { log } = console, { nextTick } = process, micro = (word) => queueMicrotask(() => log(word));`
	providers := jstest.OpenProviders(t, false)
	for name, c := range map[string]struct{ source, want string }{
		"at the top level": {`nextTick(log, 'tick'); micro('micro')`, "micro tick"},
		"in a timer": {
			`setTimeout(() => { micro('micro'); nextTick(() => nextTick(log, 'tick')) }); setTimeout(log, 0, 'timer')`, "tick micro timer",
		},
		"in a microtask": {`await 0; nextTick(log, 'tick'); await 0; await 0; log('micro')`, "micro tick"},
		"after an error": {`process.on('uncaughtException', (e) => log(e));
			nextTick(() => { throw 'a' }); nextTick(log, 'b')`, "a b"},
		"before a rejection counts": {`await 0; const p = Promise.reject('handled'); nextTick(() => p.catch(log))`, "handled"},
		// An upload lost its start, because it began to flow during the await.
		"in streams": {`const upload = new (require('node:stream').PassThrough)();
			await upload.end('start');
			upload.on('data', () => {});
			await 0; await 0;
			upload.on('data', (chunk) => log(String(chunk)))`, "start"},
	} {
		t.Run(name, func(t *testing.T) {
			_, output := providers.RunProcess(t.Context(), t, jstest.App{Source: helpers + c.source})
			if got := strings.Join(strings.Fields(output), " "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
