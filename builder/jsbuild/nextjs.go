package jsbuild

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

// Next.js contains its compiler and its server for development, which need threads and child
// processes. Its server for production works without them. The app's own code is in the build,
// which Next.js loads by computed paths. So the notes come from a check of that build alone.

const builtByNext = "built-by-next"

var (
	// external matches how a build loads the modules that it lacks. Turbopack has y for import.
	external = regexp.MustCompile(`(?:\brequire|\bimport|\.y)\("([\w@][\w@./:-]*)"\)`)
	// hashOfTurbopack matches the end of the links through which Turbopack loads packages.
	hashOfTurbopack = regexp.MustCompile(`-[0-9a-f]{16}(/|$)`)
	// informs matches the notes that ask for no action.
	informs = regexp.MustCompile(`^the app or a package may notice |^\S+ gets the node's own version, `)
)

// notesWithoutNext returns the notes of a project. Those that only Next.js causes are left out.
func (b *bundler) notesWithoutNext(ctx context.Context, built api.BuildResult, all []string) ([]string, error) {
	if !strings.Contains(built.Metafile, "node_modules/next/dist/server/") {
		return all, nil
	}
	dir, source, err := b.externalsOfNext()
	if err != nil {
		return nil, invalid("read the build of Next.js: %w", err)
	}
	check := &bundler{Options: b.Options, entry: b.entry, program: program{named: []string{builtByNext}}}
	check.first = func(build api.PluginBuild) {
		build.OnResolve(api.OnResolveOptions{Filter: "^" + builtByNext + "$"}, func(api.OnResolveArgs) (api.OnResolveResult, error) {
			return api.OnResolveResult{Path: "the build of Next.js", Namespace: builtByNext}, nil
		})
		build.OnLoad(api.OnLoadOptions{Filter: ".", Namespace: builtByNext}, func(api.OnLoadArgs) (api.OnLoadResult, error) {
			return api.OnLoadResult{Contents: &source, ResolveDir: dir}, nil
		})
		next := api.OnLoadOptions{Filter: `[/\\]node_modules[/\\]next[/\\]`, Namespace: "file"}
		build.OnLoad(next, func(api.OnLoadArgs) (api.OnLoadResult, error) {
			return api.OnLoadResult{Contents: new("module.exports = {}")}, nil
		})
	}
	if built = check.buildProcess(ctx); len(built.Errors) > 0 {
		return []string{check.unchecked(built.Errors[0])}, context.Cause(ctx)
	}
	result, err := check.checked(built)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(result.Notes, informs.MatchString), nil
}

// externalsOfNext returns the directory of the build for the server, and code that loads the same
// modules as that build.
func (b *bundler) externalsOfNext() (dir, source string, err error) {
	top := projectOf(b.entry)
	project := os.DirFS(top)
	builds, _ := fs.Glob(project, "*/server/pages-manifest.json") // the pattern is valid
	if len(builds) == 0 {
		return top, "", nil
	}
	server := path.Dir(builds[0])
	lines := map[string]bool{}
	err = fs.WalkDir(project, server, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || extensionOf(name) != ".js" {
			return err
		}
		code, err := fs.ReadFile(project, name)
		for _, match := range external.FindAllSubmatch(code, -1) {
			module := string(match[1])
			if plain := hashOfTurbopack.ReplaceAllString(module, "$1"); installedIn(packageOf(plain), top) != "" {
				module = plain // some add-ons are known by their names
			}
			lines[fmt.Sprintf("try { require(%q) } catch {}\n", module)] = true
		}
		return err
	})
	return filepath.Join(top, server), strings.Join(slices.Sorted(maps.Keys(lines)), ""), err
}
