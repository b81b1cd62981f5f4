package jsbuild

import (
	"bytes"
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
	Signatures   []signature                  `json:"signatures"`
}

// buildProject returns the script of a project.
func (b *bundler) buildProject(ctx context.Context) (*Result, error) {
	if entry, err := filepath.Rel(b.Dir, b.entry); err != nil || !filepath.IsLocal(entry) {
		return nil, invalid("%s is outside of the project %s: name a directory that contains it", b.Entry, b.Dir)
	}
	b.Settings.Node, b.named = true, []string{}
	built := b.buildProcess(ctx)
	imports, err := b.ownImports(ctx, built)
	if err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("bundle %s: %w", b.Entry, context.Cause(ctx))
	}
	result, err := b.checked(built)
	if err == nil {
		err = b.addEmbedded(result.Script)
	}
	if err == nil {
		result.Notes, err = b.notesWithoutNext(ctx, built, result.Notes)
	}
	if err != nil {
		return nil, err
	}
	start := projectStart{Dir: ProjectPath, Entry: ProjectPath + b.inGuest(b.entry), Translations: TranslationsPath}
	start.Signatures = signatures
	if start.Mode = "production"; b.Development {
		start.Mode = "development"
	}
	start.Links = linksOf(b.withChildren(ctx, imports))
	result.Notes = slices.Concat(result.Notes, importsFromAbove(imports), b.addOnsOfChildren(ctx, imports))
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
	if err := b.refuseDecoratorMetadata(); err != nil { // without a bundle, any package may read the types
		return nil, err
	}
	return &Result{Script: &script.Script{Settings: b.Settings}, Notes: []string{b.unchecked(built.Errors[0])}}, nil
}

// unchecked returns the note for an error that has ended the check.
func (b *bundler) unchecked(m api.Message) string {
	return "the project can't be checked for what nodes lack: " + b.place(m.Location) + b.explain(m)
}

// lacksDependency reports whether an error is about a package that npm should have installed.
func (b *bundler) lacksDependency(m api.Message) bool {
	manifest, _ := ReadManifest(projectOf(b.entry)) // without one, there are no dependencies
	match := unresolved.FindStringSubmatch(m.Text)
	return match != nil && manifest.Dependencies[packageOf(match[1])] != ""
}

// fileImport is an import of one file by another. Both paths are relative to the project.
type fileImport struct{ importer, name, file string }

// ownImports returns the files that the project's own files import.
func (b *bundler) ownImports(ctx context.Context, built api.BuildResult) (imports []fileImport, _ error) {
	if len(built.Errors) > 0 {
		return b.traceImports(ctx), nil
	}
	var meta struct {
		Inputs map[string]struct {
			Imports []struct{ Path, Original string }
		}
	}
	if err := json.Unmarshal([]byte(built.Metafile), &meta); err != nil {
		return nil, fmt.Errorf("bundle %s: read esbuild's report: %w", b.Entry, err)
	}
	for _, file := range slices.Sorted(maps.Keys(meta.Inputs)) {
		if isInPackage("/"+file) || isAbove(file) {
			continue
		}
		for _, i := range meta.Inputs[file].Imports {
			if _, isFile := meta.Inputs[i.Path]; isFile && !strings.ContainsAny(i.Path, ":*") {
				imports = append(imports, fileImport{file, i.Original, i.Path})
			}
		}
	}
	return imports, nil
}

func isAbove(relative string) bool { return strings.HasPrefix(relative, "../") }

// linksOf returns the files that TypeScript imports by the paths of tsconfig.json.
func linksOf(imports []fileImport) map[string]map[string]string {
	links := map[string]map[string]string{}
	for _, i := range imports {
		if !needsCompiler(i.importer) || packageOf(i.name) == "" || isInPackage("/"+i.file) || isAbove(i.file) {
			continue
		}
		importer := path.Join(ProjectPath, i.importer)
		if links[importer] == nil {
			links[importer] = map[string]string{}
		}
		links[importer][i.name] = path.Join(ProjectPath, i.file)
	}
	return links
}

// importsFromAbove returns a note if the project imports files that the process won't have. That is
// no error, because the import may be optional, or run only in development.
func importsFromAbove(imports []fileImport) []string {
	above := slices.DeleteFunc(slices.Clone(imports), func(i fileImport) bool { return !isAbove(i.file) })
	if len(above) == 0 {
		return nil
	}
	note := fmt.Sprintf("%s imports %s, which is outside of the project", above[0].importer, above[0].file)
	if len(above) > 1 {
		note += fmt.Sprintf(" (the first of %d such imports)", len(above))
	}
	return []string{note + "; that import fails if it runs, unless the project is a directory that contains both"}
}
