package dev

import (
	"errors"
	"fmt"
	"html"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/charmbracelet/x/ansi"
)

// maxBuildOutput is how many bytes from the end of a build's output a browser shows.
const maxBuildOutput = 64 << 10

// buildError reports a failed build. The build writes its output to it.
type buildError struct {
	error

	output []byte
}

func (e *buildError) Unwrap() error { return e.error }

func (e *buildError) Write(p []byte) (int, error) {
	e.output = append(e.output, p...)
	e.output = e.output[max(len(e.output)-maxBuildOutput, 0):]
	return len(p), nil
}

// failureHTML is a page that reloads itself when the answer for its URL changes.
const failureHTML = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>wasmatrix dev: the app was not updated</title>
<style>
body { font: 16px/1.5 system-ui, sans-serif; max-width: 60rem; margin: 3rem auto; padding: 0 1rem }
pre { white-space: pre-wrap; overflow-wrap: anywhere; padding: 1rem; background: #8882; border-left: 4px solid #d33 }
</style>
<h1>The app was not updated</h1>
<pre>%s</pre>
<p>This page reloads when you have fixed it.</p>
<script>
setInterval(async () => {
  const answer = await fetch(location.href, {headers: {Accept: "text/html"}, redirect: "manual"});
  const now = new DOMParser().parseFromString(await answer.text(), "text/html").querySelector("pre");
  if (now?.textContent !== document.querySelector("pre").textContent) location.reload();
}, 1000);
</script>
`

// failurePage shows browsers why the newest version of an app doesn't run. Other clients reach the
// version before. It is safe for concurrent use.
type failurePage struct {
	text atomic.Pointer[string] // nil while there is no failure
}

// show sets the failure, or removes it if err is nil.
func (p *failurePage) show(err error) {
	if err == nil {
		p.text.Store(nil)
		return
	}
	text := err.Error()
	if build, ok := errors.AsType[*buildError](err); ok {
		text += "\n\n" + ansi.Strip(string(build.output))
	}
	p.text.Store(&text)
}

func (p *failurePage) shown() bool { return p.text.Load() != nil }

// before returns a handler that passes on all requests that don't get the page.
func (p *failurePage) before(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text := p.text.Load()
		if text == nil || r.Method != http.MethodGet || !strings.Contains(r.Header.Get("Accept"), "text/html") {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("Cache-Control", "no-store")
		w.WriteHeader(http.StatusInternalServerError)
		fmt.Fprintf(w, failureHTML, html.EscapeString(*text))
	})
}
