//go:build timed

package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"time"
)

const (
	rounds = 5
	round  = 20 * time.Millisecond
)

// discard is a response that keeps nothing.
type discard struct{ header http.Header }

func (d discard) Header() http.Header       { return d.header }
func (discard) Write(b []byte) (int, error) { return len(b), nil }

func (discard) WriteHeader(status int) {
	if status != http.StatusOK {
		log.Fatalf("status %d", status)
	}
}

// For each path in the arguments, main prints the time of one call in the best of several rounds.
func main() {
	mux := routes(nil)
	addUntuned(mux)
	for _, path := range os.Args[1:] {
		request, err := http.NewRequest(http.MethodGet, path, nil)
		if err != nil {
			log.Fatal(err)
		}
		best := time.Hour
		for range rounds {
			calls, began := time.Duration(0), time.Now()
			for ; time.Since(began) < round; calls++ {
				mux.ServeHTTP(discard{http.Header{}}, request)
			}
			best = min(best, time.Since(began)/calls)
		}
		fmt.Println(best)
	}
}
