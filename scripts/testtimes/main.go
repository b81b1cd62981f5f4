package main

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

func main() {
	err := run(os.Args[1:])
	if err == nil {
		return
	}
	code := 1
	if exit := new(exec.ExitError); errors.As(err, &exit) && exit.Exited() {
		code = exit.ExitCode()
	} else {
		fmt.Fprintln(os.Stderr, "testtimes:", err)
	}
	os.Exit(code) //nolint:forbidigo // this is main
}

func run(args []string) error {
	if len(args) == 0 {
		return errors.New("usage: testtimes FILE [arguments of go test]")
	}
	file, err := os.OpenFile(args[0], os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	cmd := exec.Command("go", append([]string{"test", "-json"}, args[1:]...)...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	times := &bytes.Buffer{}
	r := report{out: os.Stdout, times: times}
	if slices.Contains(args, "-race") {
		r.remark = " (race)"
	}
	err = errors.Join(r.read(events), cmd.Wait())
	_, unwritten := times.WriteTo(file) // at once, because other runs append to the same file
	return errors.Join(err, unwritten)
}

// event is a line of go test -json.
type event struct {
	Action, Package, Test, Output, OutputType string
	Elapsed                                   float64 // seconds
}

// report turns events into plain output and a list of times.
type report struct {
	out, times io.Writer
	remark     string // follows each test's name in times
}

func (r report) read(events io.Reader) error {
	running := map[string][]event{}
	lines := bufio.NewReader(events)
	for {
		line, err := lines.ReadBytes('\n')
		var e event
		switch {
		case json.Unmarshal(line, &e) != nil:
			fmt.Fprint(r.out, string(line))
		case e.Package == "": // from the compiler
			fmt.Fprint(r.out, e.Output)
		case e.Test == "" && (e.Action == "pass" || e.Action == "skip"):
			r.passed(running[e.Package])
			delete(running, e.Package)
		case e.Test == "" && e.Action == "fail":
			r.failed(running[e.Package])
			delete(running, e.Package)
		default:
			running[e.Package] = append(running[e.Package], e)
		}
		if errors.Is(err, io.EOF) {
			for _, unfinished := range running {
				r.failed(unfinished)
			}
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// passed prints the last line of a package, which is its summary.
func (r report) passed(events []event) {
	var summary string
	for _, e := range events {
		summary = cmp.Or(e.Output, summary)
	}
	fmt.Fprint(r.out, summary)
	if !strings.Contains(summary, "(cached)") {
		r.record(events)
	}
	r.recordSkips(events)
}

// failed prints the output of a package, without the messages of tests that have passed. The
// errors of a test follow its verdict again, because the logs of its nodes can bury them.
func (r report) failed(events []event) {
	fine := map[string]bool{}
	for _, e := range events {
		switch e.Action {
		case "pass", "skip":
			fine[e.Test] = true
		case "run": // a test may run twice
			fine[e.Test] = false
		}
	}
	var last string
	causes := map[string]string{}
	for _, e := range events {
		// Go attributes what a process prints, such as a data race, to any test that is running.
		message := strings.HasPrefix(e.Output, "--- ") || strings.HasPrefix(e.Output, "    ") && !strings.Contains(e.Output, " +0x")
		if e.Output == "" || strings.HasPrefix(e.Output, "=== ") || fine[e.Test] && message {
			continue
		}
		if e.Test != last && e.Test != "" {
			fmt.Fprintln(r.out, "=== NAME ", e.Test)
		}
		last = e.Test
		fmt.Fprint(r.out, e.Output)
		if strings.HasPrefix(e.OutputType, "error") {
			causes[e.Test] += e.Output
		} else if strings.HasPrefix(e.Output, "--- FAIL") {
			fmt.Fprint(r.out, causes[e.Test])
			delete(causes, e.Test)
		}
	}
	r.record(events)
	r.recordSkips(events)
}

// messageStart matches the place in the source that precedes a test's message.
var messageStart = regexp.MustCompile(`^ +\S+\.go:\d+: `)

// recordSkips lists the skipped tests and subtests, with the first line of their last message.
func (r report) recordSkips(events []event) {
	reasons := map[string]string{}
	for _, e := range events {
		if place := messageStart.FindString(e.Output); place != "" {
			reasons[e.Test] = strings.TrimSpace(e.Output[len(place):])
		}
		if e.Action == "skip" {
			fmt.Fprintf(r.times, "skip %s %s: %s\n", e.Package, e.Test, cmp.Or(reasons[e.Test], "no reason"))
		}
	}
}

// record lists the top-level tests. Go's time for a test excludes its parallel subtests, so a test
// counts at least as long as its slowest subtest.
func (r report) record(events []event) {
	took := map[string]float64{}
	for _, e := range events {
		name, _, isSubtest := strings.Cut(e.Test, "/")
		took[name] = max(took[name], e.Elapsed)
		if !isSubtest && (e.Action == "pass" || e.Action == "fail") {
			fmt.Fprintf(r.times, "%7.1f s  %s %s%s\n", took[name], e.Package, name, r.remark)
		}
	}
}
