package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
)

// A probe uses a part of the system, and describes what has happened. TestProcessAnswersAsOnLinux
// runs each one natively and in a process, and compares the answers. So an answer must not contain
// times, random names or local ports. Each file probe_AREA.go registers the probes of one area.
//
// The test sets TZ to Asia/Tokyo, and passes the addresses of its servers in these variables:
//
//	PROBE_HTTP    HTTP, with the paths in probeHandler
//	PROBE_TLS     the same over TLS 1.2, with HTTP/2 and a trusted certificate
//	PROBE_UDP     returns each datagram
//	PROBE_CLOSED  refuses connections
//
// The process has grants of http and tcp for all of them.
type probe struct {
	run func() string

	// The other fields allow a difference from Linux. The test fails if there is none.
	Why  string // why it is harmless, or how the user learns of it
	Here string // a part of the answer in a process
	Log  string // a part of the process's log, if the difference causes a message there
}

var probes = map[string]probe{}

// same registers a probe that must answer as on Linux.
func same(name string, run func() string) { differs(name, probe{}, run) }

// differs registers a probe with a known difference.
func differs(name string, p probe, run func() string) {
	if _, taken := probes[name]; taken {
		panic("two probes have the name " + name)
	}
	p.run = run
	probes[name] = p
}

func init() {
	http.HandleFunc("/probes", func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(probes) })
	http.HandleFunc("/probes/{name}", func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if p := recover(); p != nil {
				http.Error(w, fmt.Sprint("panic: ", p), http.StatusInternalServerError)
			}
		}()
		fmt.Fprint(w, probes[r.PathValue("name")].run())
	})
}

// say joins values with spaces.
func say(values ...any) string { return strings.TrimSpace(fmt.Sprintln(values...)) }

func errOf[T any](_ T, err error) error { return err }

// cause returns the text of the innermost error, which has no path or address.
func cause(err error) string {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return fmt.Sprint(err)
}

// newDir creates a directory in the volume, and returns its path with a final slash.
func newDir() string { return must(os.MkdirTemp(".", "probe")) + "/" }

// put writes a file, and returns its name.
func put(name, text string) string { return must(name, os.WriteFile(name, []byte(text), 0o666)) }

// get returns the content of a file, or why it can't be read.
func get(name string) string {
	content, err := os.ReadFile(name)
	if err != nil {
		return cause(err)
	}
	return string(content)
}
