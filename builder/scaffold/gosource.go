package scaffold

import (
	"bytes"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
)

// goSource describes the files of a Go project. Reading them needs neither Go nor the project's
// dependencies.
type goSource struct {
	root         fs.FS
	buildTags    []string
	packages     map[string]*goPackage // by directory
	modules      map[string]string     // their paths, by directory
	manifests    []string              // the directories with a package.json
	hasGenerated bool                  // some file says that a tool has written it
	templates    []string              // the files of templ
}

type goPackage struct {
	isMain  bool // without build tags
	mayMain bool // with some
	imports map[string]bool
	serves  bool
	listens bool     // it does more than create a router
	embeds  []string // the patterns of go:embed, relative to the project
	// commands are those of its subcommands whose names suggest a server.
	commands []string
}

var (
	skipped      = regexp.MustCompile(`^([._].+|vendor|testdata|node_modules)$`)
	serveCommand = regexp.MustCompile(`(?:Use|Name): +"(serve)[" ]|Use: +"(server)[" ]|case "(serve)"`)
	listenCall   = regexp.MustCompile(`\.(ListenAndServe|Serve(TLS)?\(|Listen\(|StartServer\(|(Run|Start)\((":|.*(?i:addr|port)))`)
	// serverCalls start a server for HTTP, or create the router of a framework that does.
	serverCalls = strings.Fields(`.ListenAndServe http.Serve( http.ServeTLS( http.Server{ new(http.Server) gin.New( gin.Default(
		echo.New( fiber.New( iris.New( beego.Run( buffalo.New( pocketbase.New rest.MustNewServer(`)
)

func readGoSource(root fs.FS, tags ...string) (*goSource, error) {
	s := &goSource{root: root, buildTags: tags, packages: map[string]*goPackage{}, modules: map[string]string{}}
	return s, fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil, entry.IsDir() && skipped.MatchString(entry.Name()):
			return fs.SkipDir // also one that can't be read, such as the data of a container
		case entry.IsDir(), skipped.MatchString(entry.Name()), strings.HasSuffix(name, "_test.go"):
		case entry.Name() == "go.mod":
			text, err := fs.ReadFile(root, name)
			s.modules[path.Dir(name)] = modfile.ModulePath(text)
			return err
		case path.Ext(name) == ".go":
			return s.readFile(name)
		case entry.Name() == "package.json":
			s.manifests = append(s.manifests, path.Dir(name))
		case path.Ext(name) == ".templ":
			s.templates = append(s.templates, name)
		}
		return nil
	})
}

func (s *goSource) readFile(name string) error {
	source, err := fs.ReadFile(s.root, name)
	if err != nil {
		return err
	}
	pkg := s.packages[path.Dir(name)]
	if pkg == nil {
		pkg = &goPackage{imports: map[string]bool{}}
		s.packages[path.Dir(name)] = pkg
	}
	const header = parser.ImportsOnly | parser.ParseComments
	file, _ := parser.ParseFile(token.NewFileSet(), name, string(source), header) // the build reports mistakes
	s.hasGenerated = s.hasGenerated || ast.IsGenerated(file)
	if pkg.mayMain = pkg.mayMain || file.Name.Name == "main"; !s.isBuilt(name, source) {
		return nil
	}
	pkg.isMain = pkg.isMain || file.Name.Name == "main"
	for _, i := range file.Imports {
		pkg.imports[strings.Trim(i.Path.Value, "\"`")] = true
	}
	for line := range strings.Lines(string(source)) {
		line = strings.TrimSpace(line)
		if patterns, ok := strings.CutPrefix(line, "//go:embed "); ok {
			for pattern := range strings.FieldsSeq(patterns) {
				pkg.embeds = append(pkg.embeds, path.Join(path.Dir(name), strings.TrimPrefix(strings.Trim(pattern, "\"`"), "all:")))
			}
		} else if !strings.HasPrefix(line, "//") {
			pkg.readLine(line)
		}
	}
	return nil
}

func (pkg *goPackage) readLine(line string) {
	if !strings.Contains(line, `:6060"`) { // the usual port of a profiler
		pkg.serves = pkg.serves || slices.ContainsFunc(serverCalls, func(call string) bool { return strings.Contains(line, call) })
		pkg.listens = pkg.listens || listenCall.MatchString(line)
	}
	if strings.Contains(line, "pocketbase.New") {
		pkg.commands = append(pkg.commands, "serve")
	} else if strings.Contains(line, `"serve`) {
		if match := serveCommand.FindStringSubmatch(line); match != nil && (match[3] == "" || pkg.isMain) {
			pkg.commands = append(pkg.commands, strings.Join(match[1:], ""))
		}
	}
}

// isBuilt reports whether a file is compiled for Linux or WASI.
func (s *goSource) isBuilt(name string, source []byte) bool {
	c := build.Default
	c.BuildTags = s.buildTags
	c.OpenFile = func(string) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(source)), nil }
	return slices.ContainsFunc([][2]string{{"linux", "amd64"}, {"wasip1", "wasm"}}, func(system [2]string) bool {
		c.GOOS, c.GOARCH, c.CgoEnabled = system[0], system[1], system[0] == "linux"
		ok, _ := c.MatchFile(path.Split(name)) // the build reports mistakes
		return ok
	})
}

// mains returns the directories of package main.
func (s *goSource) mains() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.packages)), func(dir string) bool { return !s.packages[dir].isMain })
}

func (s *goSource) mayBeProgram(dir string) bool {
	return s.packages[dir] != nil && s.packages[dir].mayMain
}

// directoryOf returns the directory of one of the project's packages, or "".
func (s *goSource) directoryOf(importPath string) string {
	for _, dir := range slices.Sorted(maps.Keys(s.modules)) {
		if rest, ok := strings.CutPrefix(importPath+"/", s.modules[dir]+"/"); ok && s.packages[path.Join(dir, rest)] != nil {
			return path.Join(dir, rest)
		}
	}
	return ""
}

// partsOf returns the project's packages that a program contains.
func (s *goSource) partsOf(program string) []*goPackage {
	all := []*goPackage{s.packages[program]}
	for n := 0; n < len(all); n++ {
		for name := range all[n].imports {
			if pkg := s.packages[s.directoryOf(name)]; pkg != nil && !slices.Contains(all, pkg) {
				all = append(all, pkg)
			}
		}
	}
	return all
}

func (s *goSource) serves(program string) bool {
	return slices.ContainsFunc(s.partsOf(program), func(pkg *goPackage) bool { return pkg.serves })
}

func (s *goSource) listens(program string) bool {
	return slices.ContainsFunc(s.partsOf(program), func(pkg *goPackage) bool { return pkg.listens })
}
