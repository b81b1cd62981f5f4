package scaffold

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/jsbuild"
)

var (
	runsScript = regexp.MustCompile(`\b(node|nodemon|tsx|ts-node)\s[^&|;]*`)
	isServer   = regexp.MustCompile(`\.listen\(|"(express|koa|fastify|@hapi/hapi|@hono/node-server|@nestjs/core|socket\.io)"`)
	// readDirectories are the usual names for pages, templates and migrations.
	readDirectories = strings.Fields("public static assets views templates locales migrations drizzle")
)

// readNodeProject returns nil unless a directory has a package that starts a server.
func readNodeProject(dir string) *project {
	m, err := jsbuild.ReadManifest(dir)
	if workers, _ := fs.Glob(os.DirFS(dir), "wrangler.*"); err != nil || workers != nil { // the pattern is valid
		return nil
	}
	p := &project{}
	for name := range m.Dependencies {
		p.imports.WriteString(strconv.Quote(name))
	}
	started := strings.Fields(runsScript.FindString(m.Scripts["dev"]) + " " + runsScript.FindString(m.Scripts["start"]))
	slices.Reverse(started) // options come before the file
	for _, name := range append(started, m.Main, "server", "src/server", "index", "src/index", "app", "src/main") {
		for _, ending := range []string{"", ".js", ".mjs", ".ts"} {
			entry := path.Clean(name + ending)
			source, err := os.ReadFile(filepath.Join(dir, entry))
			if err == nil && jsbuild.Is(filepath.Join(dir, entry)) && isServer.MatchString(string(source)+p.imports.String()) {
				p.Module, p.files = entry, directoriesBeside(dir, entry)
				return p
			}
		}
	}
	return nil
}

func directoriesBeside(dir, entry string) (found []string) {
	for _, parent := range slices.Compact([]string{".", path.Dir(entry)}) {
		for _, name := range readDirectories {
			if info, err := os.Stat(filepath.Join(dir, parent, name)); err == nil && info.IsDir() {
				found = append(found, path.Join(parent, name)+":"+path.Join("/", parent, name))
			}
		}
	}
	return found
}
