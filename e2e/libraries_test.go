//go:build all

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

// Apps share their libraries, so these tests find the failures of apps that nobody has tried.

//test:large
func TestLargePackagesExportTheSameAsInNode(t *testing.T) {
	needNode22(t)
	dependencies := map[string]string{}
	for _, name := range []string{"knex", "libraries", "prisma", "react-router", "sentry", "sequelize", "workspace/packages/code"} {
		var manifest struct{ Dependencies map[string]string }
		if err := json.Unmarshal([]byte(readTestdata(t, "projects", name, "package.json")), &manifest); err != nil {
			t.Fatal(err)
		}
		maps.Copy(dependencies, manifest.Dependencies)
	}
	install := "mkdir app && cd app && npm init -y && " + npmInstall + " --omit=peer"
	for _, name := range slices.Sorted(maps.Keys(dependencies)) {
		install += " " + name + "@" + dependencies[name]
	}
	app := nodeProject(t, "libraries", install+" && "+buildSQLite3)
	packages := strings.Fields(app.run(`node -p 'Object.keys(require("./package-lock.json").packages).join(" ")'`))
	ours, nodes := app.initAndDeploy("http: [http:request]\n    memory: 2GiB"), app.startInNode("npm start")
	results := map[string]string{}
	for _, dir := range packages {
		want := exportsOf(t, nodes, dir)
		if strings.HasPrefix(want[0], "fails") { // such as a package of types
			continue
		}
		got, name := exportsOf(t, ours, dir), dir[strings.LastIndex(dir, "node_modules/")+len("node_modules/"):]
		if slices.Equal(got, want) {
			results[name] += ""
		} else {
			results[name] += fmt.Sprintf("only here: %.400s; only in Node.js: %.400s", missingIn(want, got), missingIn(got, want))
		}
	}
	wantFailures(t, results, readTestdata(t, "projects", "libraries", "failures.txt"), 300)
}

// exportsOf returns the exports of a package, or the words of an error.
func exportsOf(t *testing.T, url, dir string) []string {
	t.Helper()
	answer, _ := pageCall{line: "GET /" + dir}.send(t, url)
	_, body, _ := strings.Cut(answer, "\r\n\n")
	return strings.Split(body, " ")
}

func missingIn(some, all []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(all), func(one string) bool { return slices.Contains(some, one) }), " ")
}

// The libraries are those that the apps of docs/reference/existing-apps.md require most often, and
// version 1 of the AWS SDK. They share one program, because a node compiles each for about a
// minute.
//
//test:large
func TestLargeLibrariesOfGoWork(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("downloads packages and compiles for minutes; run `make large`")
	}
	app, postgres, redis := appIn(t, t.TempDir()), sqlserver.Postgres(t), freeport.Addr(t)
	if err := os.CopyFS(app.dir, os.DirFS(filepath.Join("testdata", "golibraries"))); err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(redis)
	server := app.command(t.Context(), "exec redis-server --bind 127.0.0.1 --save '' --port "+port)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // it was killed
	rig.Wait(t, "Redis", time.Minute, func() error { return app.command(t.Context(), "redis-cli -p "+port+" ping").Run() })
	url := app.initAndDeploy(fmt.Sprintf(`http: [http:request]
      tcp: ["tcp:connect:%s", "tcp:connect:%s"]
    env: {REDIS: %[2]q, POSTGRES: %q}`, postgres.Addr, redis, postgres.URL(sqlserver.Database)))
	answer, _ := pageCall{line: "GET /"}.send(t, url)
	_, lines, _ := strings.Cut(answer, "\r\n\n")
	results := map[string]string{}
	for line := range strings.Lines(lines) {
		name, result, _ := strings.Cut(strings.TrimSpace(line), " ")
		results[name] = strings.TrimPrefix(result, "works")
	}
	wantFailures(t, results, readTestdata(t, "golibraries", "failures.txt"), 45)
}

// wantFailures compares the failure of each library, or "", with a list of names and reasons.
func wantFailures(t *testing.T, results map[string]string, list string, atLeast int) {
	t.Helper()
	known := map[string]bool{}
	for line := range strings.Lines(list) {
		if name, _, ok := strings.Cut(line, ": "); ok && line[0] != '#' {
			known[name] = true
		}
	}
	t.Logf("%d libraries, of which %d are known to differ", len(results), len(known))
	if len(results) < atLeast {
		t.Errorf("only %d libraries were tried: %v", len(results), results)
	}
	for _, name := range slices.Sorted(maps.Keys(results)) {
		if failure := results[name]; failure != "" && !known[name] {
			t.Errorf("%s: %s", name, failure)
		} else if failure == "" && known[name] {
			t.Errorf("%s works: remove it from failures.txt", name)
		}
	}
}

func readTestdata(t *testing.T, names ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", filepath.Join(names...)))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
