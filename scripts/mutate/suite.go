package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// frame begins the lines in which a test binary says what it does.
const frame = "\x16"

// A test hangs without a guard if it takes this much longer than before.
const slowerBy, leastPatience = 3, 10 * time.Second

// suite holds the tests of one package, built with switches.
type suite struct {
	binary, dir, temp string

	took    map[string]time.Duration   // by test
	firedIn map[string]map[string]bool // by mark, then by test
}

// survive returns those guards of one package that the matching tests in dir don't notice.
func survive(guards []*guard, dir, tests string) (survivors []*guard, err error) {
	if len(guards) == 0 {
		return nil, nil
	}
	temp, err := os.MkdirTemp("", "m") // tests put sockets there, whose paths must be short
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	if err := os.Chmod(temp, 0o711); err != nil { //nolint:gosec // as root, tests start servers as other users
		return nil, err
	}
	overlay, err := writeOverlay(temp, guards)
	if err != nil {
		return nil, err
	}
	s := &suite{binary: filepath.Join(temp, "mutate.test"), dir: dir, temp: temp}
	if _, err := output("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", s.binary, dir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(s.binary); errors.Is(err, fs.ErrNotExist) { // the package has no tests
		return guards, nil
	}
	if err := s.observe(tests); err != nil {
		return nil, err
	}
	for index, g := range guards {
		noticed, err := s.notices(markOf(index))
		if err != nil {
			return nil, err
		}
		if !noticed {
			g.fired = g.fired || s.firedIn[markOf(index)] != nil
			survivors = append(survivors, g)
		}
	}
	return survivors, nil
}

// progress matches the lines in which tests begin, pause and end.
var progress = regexp.MustCompile(`^(?:===|---) (RUN|CONT|PAUSE|PASS|SKIP|FAIL):? +([^\s/]+)(\S*)(?: \((.*)\))?\n`)

// observe runs the matching tests with all guards, and records which tests ran when a guard fired.
func (s *suite) observe(tests string) error {
	out, err := s.command("", "-test.v=test2json", "-test.timeout=30m", "-test.run="+tests).CombinedOutput()
	s.took, s.firedIn = map[string]time.Duration{}, map[string]map[string]bool{}
	running := map[string]bool{}
	var failed []string
	for line := range strings.Lines(string(out)) {
		_, line, _ = strings.Cut(line, frame)
		if strings.HasPrefix(line, "guard ") {
			if s.firedIn[frame+line] == nil {
				s.firedIn[frame+line] = map[string]bool{}
			}
			maps.Copy(s.firedIn[frame+line], running)
			continue
		}
		m := progress.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		action, test, subtest := m[1], m[2], m[3]
		took, _ := time.ParseDuration(m[4]) // only verdicts have one
		s.took[test] += took                // a test's own time lacks its parallel subtests
		switch {
		case subtest != "":
		case action == "RUN" || action == "CONT":
			running[test] = true
		case action == "FAIL":
			failed = append(failed, test)
		default:
			delete(running, test)
		}
	}
	if err != nil {
		return fmt.Errorf("the tests fail even with all guards: %w %v\n%s", err, failed, out[max(0, len(out)-2000):])
	}
	return nil
}

// notices reports whether a test fails or hangs without a guard.
func (s *suite) notices(mark string) (bool, error) {
	tests := slices.SortedFunc(maps.Keys(s.firedIn[mark]), func(a, b string) int {
		return cmp.Or(cmp.Compare(s.took[a], s.took[b]), strings.Compare(a, b))
	})
	for size := 1; len(tests) > 0; size *= 4 {
		batch := tests[:min(size, len(tests))]
		tests = tests[len(batch):]
		patience := leastPatience
		for _, test := range batch {
			patience += slowerBy * s.took[test]
		}
		err := s.command(mark, "-test.failfast", "-test.timeout="+patience.String(), "-test.run=^("+strings.Join(batch, "|")+")$").Run()
		if _, failed := errors.AsType[*exec.ExitError](err); failed {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

// command runs tests so that a crash or a failed property leaves no files behind.
func (s *suite) command(off string, flags ...string) *exec.Cmd {
	cmd := exec.Command(s.binary, flags...) //nolint:gosec // the tests that were just built
	cmd.Dir = s.dir
	cmd.Env = append(cmd.Environ(), offVariable+"="+off, "TMPDIR="+s.temp, "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0s",
		"GOFLAGS=-trimpath") // tests build guests, which are other modules and must not get our go.mod
	return cmd
}
