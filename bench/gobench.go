package main

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// goBench runs the benchmarks of a package, and returns all metrics by "NAME METRIC".
func (b *bench) goBench(dir, pattern, benchtime string) map[string]float64 {
	flags := append([]string{"test", "-vet=off", "-run", "^$", "-bench", pattern, "-benchtime", benchtime}, rig.PlainFlags...)
	cmd := exec.Command("go", append(flags, "./"+dir)...)
	cmd.Dir, cmd.Env = b.root, append(os.Environ(), "CGO_ENABLED=0")
	out, err := cmd.CombinedOutput()
	if err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
	found := map[string]float64{}
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		if len(words) < 4 || !strings.HasPrefix(words[0], "Benchmark") {
			continue
		}
		name := processors.ReplaceAllString(strings.TrimPrefix(words[0], "Benchmark"), "")
		for n := 2; n+1 < len(words); n += 2 {
			if value, err := strconv.ParseFloat(words[n], 64); err == nil {
				found[name+" "+words[n+1]] = value
			}
		}
	}
	return found
}

// processors is the suffix that go test adds to the names of benchmarks.
var processors = regexp.MustCompile(`-\d+$`)

// metric returns a metric that must exist.
func (b *bench) metric(of map[string]float64, name string) float64 {
	value, ok := of[name]
	if !ok {
		b.Fatalf("no metric %q in %v", name, of)
	}
	return value
}
