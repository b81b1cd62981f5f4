// This server runs the test that a path names. The test of the drivers adds the list of them.
package main

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"regexp"
	"testing"
)

var tests = map[string]func(*testing.T){}

func main() {
	os.Args = append(os.Args, "-test.v", "-test.short", "-test.parallel=100")
	testing.Main(regexp.MatchString, []testing.InternalTest{{Name: "Test", F: serve}}, nil, nil)
}

func serve(t *testing.T) {
	http.HandleFunc("/{$}", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/{name}", func(w http.ResponseWriter, r *http.Request) {
		name, outcome := r.PathValue("name"), "passed"
		test := func(t *testing.T) {
			defer func() {
				if p := recover(); p != nil {
					t.Error("panic:", p)
				} else if t.Skipped() {
					outcome = "skipped"
				}
			}()
			os.MkdirAll(path.Dir(t.Name()), 0o700) // some tests name a file after themselves
			tests[name](t)
		}
		if !t.Run(name, func(t *testing.T) { t.Run("run", test) }) { // the outer test waits for a parallel one
			outcome = "failed"
		}
		fmt.Fprint(w, outcome)
	})
	t.Fatal(http.ListenAndServe(":8080", nil))
}
