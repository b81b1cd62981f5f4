// Command golibraries uses the libraries that most Go apps have. A request runs a small check of each.
package main

import (
	"fmt"
	"log"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// check returns a text that must contain want.
type check struct {
	want string
	run  func() any
}

func must[T any](value T, err error) T {
	ok(err)
	return value
}

func ok(err error) {
	if err != nil {
		panic(err)
	}
}

func (c check) result() (text string) {
	defer func() {
		if p := recover(); p != nil {
			text = fmt.Sprint("fails: ", p)
		}
	}()
	if got := fmt.Sprint(c.run()); !strings.Contains(got, c.want) {
		return fmt.Sprintf("fails: got %.200q, want %q", got, c.want)
	}
	return "works"
}

func main() {
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for _, all := range []map[string]check{computing, connecting, locking} {
			for _, name := range slices.Sorted(maps.Keys(all)) {
				fmt.Fprintln(w, name, all[name].result())
			}
		}
	})))
}
