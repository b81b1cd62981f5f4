package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/build/constraint"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

func main() {
	selection, err := run(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "testgroups:", err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
	fmt.Fprintln(os.Stdout, selection)
}

func run(args []string) (string, error) {
	if len(args) < 2 {
		return "", errors.New("usage: testgroups EXPRESSION PACKAGES")
	}
	wanted, err := parse(args[0])
	if err != nil {
		return "", fmt.Errorf("%q: %w", args[0], err)
	}
	cmd := exec.Command("go", "list", "-find", "-json=ImportPath,Dir,GoFiles,TestGoFiles,XTestGoFiles")
	cmd.Args = append(cmd.Args, args[1:]...)
	cmd.Stderr = os.Stderr
	listed, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go list: %w", err)
	}
	s := selection{runs: map[string]bool{}}
	for packages := json.NewDecoder(bytes.NewReader(listed)); packages.More(); {
		var p goPackage
		if err := packages.Decode(&p); err != nil {
			return "", fmt.Errorf("decode the output of go list: %w", err)
		}
		if err := s.add(p, wanted); err != nil {
			return "", err
		}
	}
	if len(s.packages) == 0 {
		return "", fmt.Errorf("no test in %v matches %q", args[1:], args[0])
	}
	return s.String(), nil
}

func parse(expression string) (constraint.Expr, error) {
	wanted, err := constraint.Parse("//go:build " + expression)
	if err != nil {
		return nil, err
	}
	wanted.Eval(func(group string) bool { // it visits all of them
		if group != tagged && group != pure && !slices.Contains(declared, group) {
			err = fmt.Errorf("%s is no group", group)
		}
		return false
	})
	return wanted, err
}

// selection holds the packages that have a wanted test, and all their tests.
type selection struct {
	packages []string
	runs     map[string]bool // by name; go test has one pattern for all packages, so namesakes run, too
}

func (s *selection) add(p goPackage, wanted constraint.Expr) error {
	tests, err := p.tests()
	if err != nil {
		return err
	}
	isWanted := func(groups []string) bool {
		return wanted.Eval(func(group string) bool { return slices.Contains(groups, group) })
	}
	if !slices.ContainsFunc(slices.Collect(maps.Values(tests)), isWanted) {
		return nil
	}
	s.packages = append(s.packages, p.ImportPath)
	for name, groups := range tests {
		s.runs[name] = s.runs[name] || isWanted(groups)
	}
	return nil
}

// String uses the shorter of -run and -skip, because the names of all tests don't fit an argument.
func (s *selection) String() string {
	names := map[bool][]string{}
	for _, name := range slices.Sorted(maps.Keys(s.runs)) {
		names[s.runs[name]] = append(names[s.runs[name]], name)
	}
	flag, listed := "-run", names[true]
	if len(names[false]) < len(listed) {
		flag, listed = "-skip", names[false]
	}
	if len(listed) == 0 {
		return strings.Join(s.packages, " ")
	}
	return fmt.Sprintf("%s ^(%s)$ %s", flag, strings.Join(listed, "|"), strings.Join(s.packages, " "))
}
