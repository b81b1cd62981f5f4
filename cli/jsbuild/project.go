package jsbuild

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"

	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// A project's modules are loaded from its files, so its script only says where to begin. It is
// bundled all the same, because that finds mistakes and native add-ons before anything is replaced.

// Where a process finds its project, and the results of a [Translator] under the paths of their
// files.
const (
	ProjectPath      = "/app"
	TranslationsPath = "/.translations"
)

// projectStart is the Project of runtime/js/project/index.ts.
type projectStart struct {
	Dir          string                       `json:"dir"`
	Entry        string                       `json:"entry"`
	Mode         string                       `json:"mode"`
	IsModule     bool                         `json:"isModule"`
	Translations string                       `json:"translations"`
	Links        map[string]map[string]string `json:"links"`
}

// buildProject returns the script of a project.
func (b *bundler) buildProject(ctx context.Context) (*Result, error) {
	if entry, err := filepath.Rel(b.Dir, b.entry); err != nil || !filepath.IsLocal(entry) {
		return nil, invalid("%s is outside of the project %s: name a directory that contains it", b.Entry, b.Dir)
	}
	b.Settings.Node, b.named = true, []string{}
	built := b.buildProcess(ctx)
	if ctx.Err() != nil {
		return nil, fmt.Errorf("bundle %s: %w", b.Entry, context.Cause(ctx))
	}
	result, err := b.checked(built)
	if err == nil {
		err = b.addEmbedded(result.Script)
	}
	if err != nil {
		return nil, err
	}
	start := projectStart{Dir: ProjectPath, Entry: ProjectPath + b.inGuest(b.entry), Translations: TranslationsPath}
	if start.Mode = "production"; b.Development {
		start.Mode = "development"
	}
	if start.Links, err = b.links(built); err != nil {
		return nil, err
	}
	code, err := new(Translator).Translate(b.entry)
	if err != nil {
		return nil, invalid("read the module: %w", err)
	}
	start.IsModule = code != nil && !bytes.HasPrefix(code, []byte(commonJSStart))
	source, err := json.Marshal(start)
	s, set := result.Script, &result.Script.Settings
	s.Source, s.SourceMap = fmt.Appendf(nil, "(%s)", source), nil
	// A file that the bundler hasn't seen may need these, and the engine must know that at its start.
	set.Modules = append(set.Modules, script.AsyncHooks, script.WebSocketClient, script.WebAssembly)
	set.Modules = slices.Compact(slices.Sorted(slices.Values(set.Modules)))
	set.CommonJS, set.NodeTimers, set.BlobMessages, set.NativeAwait = true, true, true, true
	return result, err
}

var syntaxError = regexp.MustCompile(`^(Expected|Unexpected|Unterminated|Syntax error|No matching export in "[^:]*" )`)

// checked returns an error for the mistakes that would also stop Node.js, and notes for the others.
func (b *bundler) checked(built api.BuildResult) (*Result, error) {
	if built.Warnings = nil; len(built.Errors) == 0 { // most warnings are about bundling
		return b.finish(built)
	}
	certain := slices.DeleteFunc(slices.Clone(built.Errors), func(m api.Message) bool {
		if m.Location == nil || isInPackage("/"+m.Location.File) {
			return true
		}
		return !syntaxError.MatchString(m.Text) && !b.lacksDependency(m)
	})
	if len(certain) > 0 {
		return nil, b.failure(certain)
	}
	first := built.Errors[0]
	note := "the project can't be checked for what nodes lack: " + b.place(first.Location) + b.explain(first)
	return &Result{Script: &script.Script{Settings: b.Settings}, Notes: []string{note}}, nil
}

// lacksDependency reports whether an error is about a package that npm should have installed.
func (b *bundler) lacksDependency(m api.Message) bool {
	manifest, _ := ReadManifest(projectOf(b.entry)) // without one, there are no dependencies
	match := unresolved.FindStringSubmatch(m.Text)
	return match != nil && manifest.Dependencies[packageOf(match[1])] != ""
}

// links returns the files that TypeScript imports by the paths of tsconfig.json. It returns an
// error if the project imports a file outside of it.
func (b *bundler) links(built api.BuildResult) (map[string]map[string]string, error) {
	var meta struct {
		Inputs map[string]struct {
			Imports []struct{ Path, Original string }
		}
	}
	if err := json.Unmarshal([]byte(cmp.Or(built.Metafile, "{}")), &meta); err != nil {
		return nil, fmt.Errorf("bundle %s: read esbuild's report: %w", b.Entry, err)
	}
	links := map[string]map[string]string{}
	for _, file := range slices.Sorted(maps.Keys(meta.Inputs)) {
		if isInPackage("/"+file) || strings.HasPrefix(file, "../") {
			continue
		}
		own := map[string]string{}
		for _, i := range meta.Inputs[file].Imports {
			switch _, isFile := meta.Inputs[i.Path]; {
			case !isFile, strings.ContainsAny(i.Path, ":*"):
			case strings.HasPrefix(i.Path, "../"):
				return nil, invalid("%s imports %s, which is outside of the project: name a directory that contains both", file, i.Path)
			case needsCompiler(file) && packageOf(i.Original) != "" && !isInPackage("/"+i.Path):
				own[i.Original], links[path.Join(ProjectPath, file)] = path.Join(ProjectPath, i.Path), own
			}
		}
	}
	return links, nil
}
