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
	binary, dir, temp, overlay string

	took    map[string]time.Duration   // by test
	firedIn map[string]map[string]bool // by mark, then by test
}

// survive returns those guards that the matching tests in some directories don't notice. If tests
// are broken, it returns an error with the survivors so far.
func survive(guards []*guard, dirs []string, tests string) (survivors []*guard, err error) {
	if len(guards) == 0 || len(dirs) == 0 {
		return guards, nil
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
	noticed := map[*guard]bool{}
	for _, dir := range dirs {
		s := &suite{binary: filepath.Join(temp, "mutate.test"), dir: dir, temp: temp, overlay: overlay}
		if err = s.try(guards, tests, noticed); err != nil {
			err = fmt.Errorf("test %s: %w", dir, err)
			break
		}
	}
	return slices.DeleteFunc(slices.Clone(guards), func(g *guard) bool { return noticed[g] }), err
}

// try builds the tests, and adds the guards that they notice to a set.
func (s *suite) try(guards []*guard, tests string, noticed map[*guard]bool) error {
	if err := os.RemoveAll(s.binary); err != nil {
		return err
	}
	if _, err := output("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", s.overlay, "-o", s.binary, s.dir); err != nil {
		return err
	}
	if _, err := os.Stat(s.binary); errors.Is(err, fs.ErrNotExist) { // the package has no tests
		return nil
	}
	if err := s.observe(tests); err != nil {
		return err
	}
	for index, g := range guards {
		if noticed[g] {
			continue
		}
		failed, err := s.notices(markOf(index))
		if err != nil {
			return err
		}
		noticed[g], g.fired = failed, g.fired || s.firedIn[markOf(index)] != nil
	}
	return nil
}

// progress matches the lines in which tests begin, pause and end.
var progress = regexp.MustCompile(`^(?:===|---) (RUN|CONT|PAUSE|PASS|SKIP|FAIL):? +([^\s/]+)(\S*)(?: \((.*)\))?\n`)

// observe runs the matching tests with all guards, and records which tests ran when a guard fired.
func (s *suite) observe(tests string) error {
	ended := s.run("", "-test.v=test2json", "-test.timeout=30m", "-test.run="+tests)
	out, err := os.ReadFile(filepath.Join(s.temp, logFile))
	if err != nil {
		return errors.Join(ended, err)
	}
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
	if ended != nil {
		return fmt.Errorf("the tests fail even with all guards: %w %v\n%s", ended, failed, out[max(0, len(out)-2000):])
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
		err := s.run(mark, "-test.failfast", "-test.timeout="+patience.String(), "-test.run=^("+strings.Join(batch, "|")+")$")
		if _, failed := errors.AsType[*exec.ExitError](err); failed {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

// run runs tests without a guard, so that a crash or a failed property leaves no files behind.
func (s *suite) run(off string, flags ...string) error {
	if err := os.WriteFile(filepath.Join(s.temp, offFile), []byte(off), 0o600); err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(s.temp, logFile), os.O_CREATE|os.O_TRUNC|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	cmd := exec.Command(s.binary, flags...) //nolint:gosec // the tests that were just built
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, log, log
	// Tests build our binary, which needs the switches, and guests, which must not get our go.mod.
	cmd.Env = append(cmd.Environ(), "TMPDIR="+s.temp, "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0s",
		"GOFLAGS=-trimpath -gcflags=all=-dwarf=false -overlay="+s.overlay)
	return errors.Join(cmd.Run(), log.Close())
}
