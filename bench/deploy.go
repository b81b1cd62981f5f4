package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// deployHundred measures `wasmatrix deploy` through a follower, from the start of the command to
// its exit. Each component has a module of its own. Every tenth is a worker, which must run for a
// second before a release succeeds.
func deployHundred(b *bench) {
	n, dir := b.formed(3).Followers()[0], b.TempDir()
	write := func(name string, content []byte) {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			b.Fatal(err)
		}
	}
	wasm, err := os.ReadFile(b.small())
	if err != nil {
		b.Fatal(err)
	}
	lines := []string{"app: many", "components:"}
	for i := range 100 {
		write(fmt.Sprint(i, ".wasm"), append(wasm, 0, 3, 1, 'n', byte(i))) // a custom section changes the hash
		kind := fmt.Sprintf(`http: /%d, args: [say, "Content-Type: text/plain", say, ""]`, i)
		if i%10 == 0 {
			kind = "args: forever"
		}
		lines = append(lines, fmt.Sprintf(`  c%d: {module: %[1]d.wasm, memory: 8MiB, count: "${N:-1}", env: V=$V, %s}`, i, kind))
	}
	write("wasmatrix.yaml", []byte(strings.Join(lines, "\n")))
	timed := func(changes bool, args ...string) time.Duration {
		var result struct{ Changed bool }
		began := time.Now()
		if n.JSON(&result, args...); result.Changed != changes {
			b.Fatalf("%v: changed is %t", args, result.Changed)
		}
		return time.Since(began)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience) // each node compiles each module
	defer cancel()
	if output, err := n.Command(ctx, "deploy", "--set", "V=0", "--set", "N=3", dir).CombinedOutput(); err != nil {
		b.Fatalf("the first deploy: %v\n%s", err, output)
	}
	var added, unchanged, replaced []time.Duration
	for range 5 {
		timed(true, "app", "rm", "many")
		added = append(added, timed(true, "deploy", "--set", "V=1", dir))
		unchanged = append(unchanged, timed(false, "deploy", "--set", "V=1", dir))
		replaced = append(replaced, timed(true, "deploy", "--set", "V=2", dir))
	}
	report(b, "deploy 100 cached components on three nodes, median", quantile(added, 0.5), 2*time.Second, "")
	report(b, "replace all of them, median", quantile(replaced, 0.5), 2*time.Second, "")
	report(b, "deploy them unchanged, median", quantile(unchanged, 0.5), 300*time.Millisecond, "")
}
