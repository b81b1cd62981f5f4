package main

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// writeScript writes a version of an app in TypeScript. It contains Hono, Preact and Zod.
func writeScript(b *bench, file, version string) string {
	const source = `import app from %q;
const version: string = %q;
export default { fetch: (r: Request) => (r.url.endsWith('/page') ? app.fetch(r) : new Response(version + '\n')) };
`
	work := filepath.Join(javaScriptDir(b), "work.js")
	if err := os.WriteFile(file, fmt.Appendf(nil, source, work, version), 0o600); err != nil {
		b.Fatal(err)
	}
	return file
}

// writeSmallScript writes an app that contains only Hono.
func writeSmallScript(b *bench, file, version string) string {
	const source = `import { Hono } from %q;
export default new Hono().get('*', (c) => c.text(%q + '\n'));
`
	hono := filepath.Join(javaScriptDir(b), "node_modules", "hono", "dist", "index.js")
	if err := os.WriteFile(file, fmt.Appendf(nil, source, hono, version), 0o600); err != nil {
		b.Fatal(err)
	}
	return file
}

// startFirstScript measures the bundling, the compilation of the engine, and the loading.
func startFirstScript(b *bench) {
	app := writeScript(b, filepath.Join(b.TempDir(), "app.ts"), "first")
	var took []time.Duration
	for range appRounds {
		c := b.formed(1)
		began := time.Now()
		serveApp(c, "app", app)
		awaitAnswers(b, c, "app", "first")
		took = append(took, time.Since(began))
		c.Any().Kill()
	}
	b.Logf("  all rounds: %v", took)
	report(b, "first script of a new node, from the source to its answer", quantile(took, 0.5), 2*time.Second, "")
}

func editScriptInDev(b *bench) {
	file := writeScript(b, filepath.Join(b.TempDir(), "app.ts"), "0")
	addr, _ := startDev(b, "--name", "app", "--http", "/app", file)
	awaitAnswer(b, addr+"/app", "0")
	var took []time.Duration
	for n := range edits {
		settle(time.Second) // the old version ends meanwhile, as it does between a person's edits
		version := fmt.Sprint(n + 1)
		writeScript(b, file, version)
		began := time.Now()
		awaitAnswer(b, addr+"/app", version)
		took = append(took, time.Since(began))
	}
	b.Logf("  all rounds: %v", took)
	report(b, "dev: source changed until the new version answers", quantile(took, 0.5), 500*time.Millisecond, "")
}

func runMoreScripts(b *bench) {
	c := b.formed(1)
	start := func(version string, write func(b *bench, file, version string) string) {
		name := "app-" + version
		serveApp(c, name, write(b, filepath.Join(b.TempDir(), "app.ts"), version))
		awaitAnswers(b, c, name, version)
	}
	usage := func() float64 {
		settle(130 * time.Second) // an idle node collects its garbage every two minutes
		return ownMemory(b, c.Any())
	}
	start("0", writeScript)
	first := usage()
	for n := range moreApps {
		start(fmt.Sprint("small", n), writeSmallScript)
	}
	small := usage()
	report(b, "memory of another idle script with Hono, with its snapshot", (small-first)/moreApps, 5, "MiB")
	for n := range moreApps {
		start(fmt.Sprint("large", n), writeScript)
	}
	report(b, "the same with Hono, Preact and Zod", (usage()-small)/moreApps, 5, "MiB")
}

// ownMemory returns the MiB of a node that no file backs.
func ownMemory(b *bench, n *rig.Node) float64 {
	// RSS lacks the pages of snapshots that no guest maps.
	const sum = `{ awk '/RssAnon/ { print $2 * 1024 }' status; find fd -lname '/memfd:*' -exec stat -L -c '%b * %B' {} +; } |
		awk '{ sum += NF == 3 ? $1 * $3 : $1 } END { print sum }'`
	bytes, err := strconv.ParseFloat(strings.TrimSpace(runIn(b, fmt.Sprint("/proc/", n.PID()), "sh", "-c", sum)), 64)
	if err != nil {
		b.Fatal(err)
	}
	return bytes / mib
}

// deriveKeys compares a whole request to a script with the function alone.
func deriveKeys(b *bench) {
	c := b.formed(1)
	serveApp(c, "app", filepath.Join(b.root, "bench", "testdata", "javascript", "pbkdf2.js"))
	url := "http://" + c.Any().IP + ":8080/app"
	ours, native := time.Hour, time.Hour
	for range engineRounds {
		began := time.Now()
		key, err := pbkdf2.Key(sha256.New, "password", []byte("password"), 100_000, sha256.Size)
		if err != nil {
			b.Fatal(err)
		}
		native, began = min(native, time.Since(began)), time.Now()
		awaitAnswer(b, url, hex.EncodeToString(key))
		ours = min(ours, time.Since(began))
	}
	report(b, "JavaScript: a request with 100,000 rounds of PBKDF2", ours, 0, "")
	report(b, "the same, compared to Go's crypto/pbkdf2", float64(ours)/float64(native), 1.2, "times")
}
