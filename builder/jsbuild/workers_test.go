package jsbuild_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

func TestOlderWorkersHaveListenersAndGlobalBindings(t *testing.T) {
	o := project(t, files{"src/index.ts": `const atStart = GREETING;
		addEventListener('fetch', (event) => event.respondWith(new Response(atStart + LIMITS.most + event.request.method)));
		addEventListener('fetch', (event) => { throw new Error('the request was answered') });`})
	o.Settings.Bindings = []script.Binding{{Name: "LIMITS", Kind: script.JSON, Target: `{"most": 3}`}}
	server := jstest.Serve(t, jstest.App{Script: build(t, o).Script, Spec: runtime.Spec{Env: map[string]string{"GREETING": "hi"}}})
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := server.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, err := io.ReadAll(resp.Body); err != nil || string(got) != "hi3GET" {
		t.Errorf("got %q, %v", got, err)
	}
}

// An app put the text of its functions into a page, where __async was not defined.
func TestTextOfRewrittenFunctionsNeedsNoHelper(t *testing.T) {
	o := project(t, files{"src/index.ts": prints(`import { AsyncLocalStorage } from 'node:async_hooks';
		new AsyncLocalStorage();
		async function sum(a) { try { await Promise.reject(2) } catch (b) { return a + b + await this.c } }`,
		`await (0, eval)('(' + sum + ')').call({ c: 4 }, 1)`)})
	if got := output(t, build(t, o)); got != "[7]" {
		t.Errorf("got %s", got)
	}
}
