package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

var errSurvivors = errors.New("some guards have no test; write one, or remove a guard that can't fire")

// options holds the flags.
type options struct {
	base, also, tests string
	only              regexp.Regexp
	sample            int
	seed              uint64
	list              bool
}

func run(args []string, out io.Writer) error {
	var o options
	flags := flag.NewFlagSet("mutate", flag.ExitOnError)
	flags.StringVar(&o.base, "base", "main", "without packages, take the lines that differ from this `commit`")
	flags.StringVar(&o.also, "also", "", "try survivors with the tests of these `packages`, which spaces separate")
	flags.TextVar(&o.only, "only", regexp.MustCompile(""), "take the guards whose line in -list matches this `regexp`")
	flags.StringVar(&o.tests, "run", "", "use only the tests that match this `regexp`")
	flags.IntVar(&o.sample, "sample", 0, "draw this `number` of guards at random")
	flags.Uint64Var(&o.seed, "seed", rand.Uint64N(1e6), "repeat an earlier sample") //nolint:gosec // not a secret
	flags.BoolVar(&o.list, "list", false, "list the guards, and run no tests")
	if err := flags.Parse(args); err != nil {
		return err
	}
	guards, err := o.choose(flags.Args(), out)
	if err != nil {
		return err
	}
	if o.list {
		for _, g := range guards {
			fmt.Fprintln(out, g)
		}
		return nil
	}
	return o.try(guards, out)
}

// choose returns the guards to try, in the order of their packages, files and lines.
func (o *options) choose(patterns []string, out io.Writer) (guards []*guard, err error) {
	if len(patterns) > 0 {
		guards, err = guardsIn(patterns)
	} else {
		guards, err = changedGuards(o.base)
	}
	if err != nil {
		return nil, err
	}
	guards = slices.DeleteFunc(guards, func(g *guard) bool { return !o.only.MatchString(g.String()) })
	if o.sample <= 0 || o.sample >= len(guards) {
		return guards, nil
	}
	fmt.Fprintf(out, "drawing %d of %d guards with -seed %d\n", o.sample, len(guards), o.seed)
	indexes := rand.New(rand.NewPCG(o.seed, 0)).Perm(len(guards))[:o.sample] //nolint:gosec // not a secret
	slices.Sort(indexes)
	var drawn []*guard
	for _, i := range indexes {
		drawn = append(drawn, guards[i])
	}
	return drawn, nil
}

// try runs the tests of one package after the other, and prints the survivors. Tests that ran at
// the same time could fail for a port or a timeout, and seem to notice a guard.
func (o *options) try(guards []*guard, out io.Writer) error {
	var survivors []*guard
	for rest := guards; len(rest) > 0; {
		p := rest[0].pkg
		own := slices.DeleteFunc(slices.Clone(rest), func(g *guard) bool { return g.pkg != p })
		rest = rest[len(own):]
		left, err := survive(own, []string{p.Dir}, o.tests)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%s: %d of %d\n", p.ImportPath, len(own)-len(left), len(own))
		survivors = append(survivors, left...)
	}
	survivors, err := survive(survivors, strings.Fields(o.also), o.tests)
	for _, g := range survivors {
		verdict := "never fires"
		if g.fired {
			verdict = "not noticed"
		}
		fmt.Fprintf(out, "  %s  %s\n", verdict, g)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "the tests notice %d of %d guards\n", len(guards)-len(survivors), len(guards))
	if len(survivors) > 0 {
		return errSurvivors
	}
	return nil
}
