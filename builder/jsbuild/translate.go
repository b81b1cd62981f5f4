package jsbuild

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/evanw/esbuild/pkg/api"
)

// Translator turns the files of a project that aren't plain CommonJS into functions, which
// runtime/js/project calls. All lines keep their numbers. The zero value is ready, and safe for
// concurrent use.
type Translator struct {
	inModules sync.Map // whether the .js files of a directory are ECMAScript modules
}

// The beginnings of the functions. Deployed projects contain them, so the parameters can't change.
// An ECMAScript module yields the name of each import, and gets its namespace.
const (
	commonJSStart = "(function(exports,require,module,__filename,__dirname,__wasmatrixImport,__wasmatrixMeta){"
	moduleStart   = `function*(__wasmatrixModule,__wasmatrixImport,__wasmatrixMeta){"use strict";`
)

// Translate returns the function for a file at an absolute path, or nil if the file needs none. A
// file with a mistake gets a function that throws, because the program may never load the file.
func (t *Translator) Translate(file string) ([]byte, error) {
	ext := extensionOf(file)
	loader, isSource := loaders[ext]
	if !isSource || ext == ".json" || ext == "" && !Is(file) || needsCompiler(file) && isInPackage(file) {
		return nil, nil
	}
	loaded, converted, err := loadText(file, loader)
	if err != nil {
		return nil, err
	}
	u := unit{file: file, loader: loader, source: *loaded.Contents}
	if strings.HasPrefix(u.source, "#!") {
		u.source = "//" + u.source[2:]
	}
	if ext == ".mjs" || ext == ".mts" || ext != ".cjs" && ext != ".cts" && t.hasModules(filepath.Dir(file)) {
		return u.asModule(), nil
	}
	if isInPackage(file) && !mentions([]byte("\n"+u.source), "import(", "\nimport ", "\nexport ", "export{") {
		return nil, nil
	}
	built := u.build()
	switch isPlain := !needsCompiler(file) && !converted; {
	case slices.ContainsFunc(built.Errors, isAboutAwait), !needsCompiler(file) && isESM.MatchString(built.Metafile):
		return u.asModule(), nil
	case isPlain && !dynamicImport.Match(fileIn(built, bundleName)): // the engine reports its mistakes
		return nil, nil
	case len(built.Errors) > 0:
		return u.failure(built.Errors[0]), nil
	}
	return []byte(commonJSStart + codeOf(built) + "\n})"), nil
}

// needsCompiler reports whether a file has TypeScript or JSX.
func needsCompiler(file string) bool {
	return slices.Contains([]string{".ts", ".mts", ".cts", ".tsx", ".jsx"}, extensionOf(file))
}

// hasModules reports whether the nearest package.json has the type module.
func (t *Translator) hasModules(dir string) bool {
	if known, ok := t.inModules.Load(dir); ok {
		return known.(bool)
	}
	m, err := ReadManifest(dir)
	has := m.Type == "module"
	if errors.Is(err, fs.ErrNotExist) && filepath.Base(dir) != "node_modules" && dir != filepath.Dir(dir) {
		has = t.hasModules(filepath.Dir(dir))
	}
	t.inModules.Store(dir, has)
	return has
}

// unit is a file that is being translated.
type unit struct {
	file, source string
	loader       api.Loader
	awaits       bool // the source comes from hideAwaits
}

// build converts the source to CommonJS.
func (u unit) build() api.BuildResult {
	o := api.BuildOptions{
		Outfile: bundleName, Metafile: true, LogLevel: api.LogLevelSilent,
		Format: api.FormatCommonJS, Target: api.ES2024, Platform: api.PlatformNeutral,
		Supported:        map[string]bool{"dynamic-import": false, "exponent-operator": !u.awaits},
		Define:           map[string]string{"import.meta": "__wasmatrixMeta"},
		MinifyWhitespace: true, LegalComments: api.LegalCommentsNone, KeepNames: true,
		Sourcemap: api.SourceMapExternal, SourcesContent: api.SourcesContentExclude,
	}
	if !needsCompiler(u.file) { // for a file, esbuild reads all directories above it to find tsconfig.json
		o.Stdin = &api.StdinOptions{Contents: u.source, Loader: u.loader}
		return api.Build(o)
	}
	o.EntryPoints = []string{u.file}
	o.Plugins = []api.Plugin{{Name: "source", Setup: func(build api.PluginBuild) {
		build.OnLoad(api.OnLoadOptions{Filter: "."}, func(api.OnLoadArgs) (api.OnLoadResult, error) {
			return api.OnLoadResult{Contents: &u.source, Loader: u.loader}, nil
		})
	}}}
	return api.Build(o)
}

// These match what esbuild writes.
var (
	isESM         = regexp.MustCompile(`"format":\s*"esm"`)
	dynamicImport = regexp.MustCompile(`Promise\.(\s*)resolve\((\s*)\)\.(\s*)then\((\s*)\(\)=>__toESM\d*\((\s*)require\(`)
	staticImport  = regexp.MustCompile(`__toESM\d*\(` + requireCall + `(?:,1)?\)|\b` + requireCall)
	exportsCopy   = regexp.MustCompile(`\bmodule\.exports=__toCommonJS\d*`)
	endOfImports  = regexp.MustCompile(`var [\w$]+=\s*require\(\s*"` + lastImport + `"\);?`)
)

const requireCall = `require\(("(?:[^"\\]|\\.)*")\)`

// lastImport is added to the end of a module. esbuild moves all imports to the top, so it marks
// where they end.
const lastImport = "wasmatrix:last-import"

// asModule returns the generator for an ECMAScript module.
func (u unit) asModule() []byte {
	u.source += "\n;import '" + lastImport + "';export{}"
	start, built := "("+moduleStart, u.build()
	if u.awaits = slices.ContainsFunc(built.Errors, isAboutAwait); u.awaits {
		u.source = hideAwaits(u.source, built.Errors)
		start, built = "(async "+moduleStart, u.build()
	}
	if len(built.Errors) > 0 {
		return u.failure(built.Errors[0])
	}
	code := codeOf(built)
	if u.awaits {
		code = restoreAwaits(code)
	}
	end := endOfImports.FindStringIndex(code)
	if end == nil {
		return u.failure(api.Message{Text: "wasmatrix can't find the imports of this module; please report that"})
	}
	head, body := strings.ReplaceAll(code[:end[0]], "\n", ""), code[end[1]:]
	head = staticImport.ReplaceAllString(head, "(yield $1$2)")
	head = exportsCopy.ReplaceAllString(strings.ReplaceAll(head, ",module.exports)", ")"), "__wasmatrixModule.exports=")
	return []byte(start + head + strings.Repeat("\n", strings.Count(code[:end[1]], "\n")) + body + "\n})")
}

// codeOf returns the output of a build, in which import() calls the loader.
func codeOf(built api.BuildResult) string {
	code := onSourceLines(fileIn(built, bundleName), fileIn(built, bundleName+".map"))
	const call = "Promise.resolve($1$2$3$4${5}Promise.resolve(__wasmatrixImport(" // it opens as many parentheses
	return string(bytes.TrimRight(dynamicImport.ReplaceAll(code, []byte(call)), "\n"))
}

// failure returns a function that throws a mistake from its line.
func (u unit) failure(m api.Message) []byte {
	line := cmp.Or(m.Location, &api.Location{Line: 1}).Line
	text := fmt.Sprintf("%s:%d: %s", filepath.Base(u.file), line, m.Text)
	return fmt.Appendf(nil, "%s%sthrow new SyntaxError(%q)})", commonJSStart, strings.Repeat("\n", max(line-1, 0)), text)
}
