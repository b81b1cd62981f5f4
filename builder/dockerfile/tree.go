package dockerfile

import (
	"cmp"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// maxFiles limits the entries of a tree. Each copy of a directory can double them.
const maxFiles = 4096

// File is a file or a directory that the Dockerfile adds to its base image.
type File struct {
	// Path is absolute.
	Path string
	// Source is its path in the project, if it comes from there or a build can create it there.
	Source string
	// Made is the first path of a file that the project lacks, such as the output of a compiler.
	// Without Source and Made, the file is a new directory.
	Made  string
	IsDir bool
	// Text is the whole content of a file that the Dockerfile spells out, or "".
	Text string
	// Built says that steps which can be repeated ran before it was copied, and may have created it.
	Built bool
	// Edited says that a command changes its content.
	Edited bool
	// IsLink says that it stands for a symbolic link to a file that was created later.
	IsLink bool

	linksTo string // the missing target of a symbolic link
	gaps    gaps
}

// mayBeDir reports whether a build has yet to create the file, and its name suggests a directory.
func (f File) mayBeDir() bool {
	return f.Made != "" && f.Source != "" && f.Built && !strings.Contains(path.Base(f.Source)[1:], ".")
}

// tree describes the files of a stage.
type tree struct {
	// Files are in the order of their creation. Later entries cover earlier ones.
	Files []File
	// HasUnnamedBuilds says that a build may have created files beside these, under any name.
	HasUnnamedBuilds bool

	project fs.FS
	built   bool   // a step has run that can be repeated in the project
	zone    string // of /etc/localtime
	entered string // the last target of cd, which exists if the build works
}

// BuildOutput matches the paths in which builds usually put their results.
var BuildOutput = regexp.MustCompile(`(^|/)(dist|build|out|\.output|\.next)(/|$)`)

var (
	programDirectories = strings.Fields("/usr/local/sbin /usr/local/bin /usr/sbin /usr/bin /sbin /bin")
	baseDirectories    = append(strings.Fields("/ /etc /home /opt /root /srv /tmp /usr/share /var/lib"), programDirectories...)
	systemPath         = regexp.MustCompile(`^/(s?bin|etc|go|home|lib|lib64|opt|root|run|tmp|usr|var)(/|$)`)
)

func (t *tree) clone() tree {
	return tree{Files: slices.Clone(t.Files), HasUnnamedBuilds: t.HasUnnamedBuilds, project: t.project, built: t.built, zone: t.zone}
}

// Below returns the path of name in dir, and reports whether name is dir or is in it. Both are
// clean and absolute.
func Below(dir, name string) (string, bool) {
	rest, ok := strings.CutPrefix(name+"/", strings.TrimSuffix(dir, "/")+"/")
	return cmp.Or(strings.Trim(rest, "/"), "."), ok
}

// at returns the entries for a path and for what was put below it.
func (t *tree) at(name string) (found []File) {
	for _, f := range t.Files {
		if _, ok := Below(name, f.Path); ok {
			found = append(found, f)
		} else if rest, ok := Below(f.Path, name); ok && f.Source != "" {
			if info, err := fs.Stat(t.project, path.Join(f.Source, rest)); err == nil {
				source := path.Join(f.Source, rest)
				found = append(found, File{Path: name, Source: source, IsDir: info.IsDir(), Built: f.Built, gaps: f.gaps})
			}
		}
	}
	return found
}

// source returns the path in the project for a path in the tree, or "". A directory that was
// copied in parts counts, if these have kept their names. Its package.json decides among them.
func (t *tree) source(name string) (source string) {
	if path.Base(name) != "package.json" {
		if manifest := t.source(path.Join(name, "package.json")); path.Base(manifest) == "package.json" {
			return path.Dir(manifest)
		}
	}
	for _, f := range t.at(name) {
		if rest, _ := Below(name, f.Path); rest == "." && f.Source != "" {
			source = f.Source
		} else if dir, ok := strings.CutSuffix("./"+f.Source, "/"+rest); ok && source == "" {
			source = path.Clean(dir)
		}
	}
	return source
}

// home returns the path that a file would have in the project if a step created it, or "".
func (t *tree) home(name string) string {
	for dir := name; dir != "/" || !systemPath.MatchString(name); dir = path.Dir(dir) {
		if source := t.source(dir); source != "" {
			rest, _ := Below(dir, name)
			return path.Join(source, rest)
		} else if dir == "/" {
			break
		}
	}
	return ""
}

// homeOfDirectory is like home. But a directory doesn't become the source of the files that were
// copied into it, if it lies in a copy of the project and has no package of its own.
func (t *tree) homeOfDirectory(name string) string {
	var nearest File
	for _, f := range t.Files {
		if _, ok := Below(f.Path, name); ok && f.Source != "" && f.IsDir && len(f.Path) >= len(nearest.Path) {
			nearest = f
		}
	}
	if rest, _ := Below(nearest.Path, name); nearest.Source != "" && !t.Has(path.Join(name, "package.json")) {
		return path.Join(nearest.Source, rest)
	}
	return t.home(name)
}

// Locate returns the path that a file has in the project after the build, or "".
func (t *tree) Locate(name string) string {
	if source := t.source(name); source != "" {
		return source
	}
	var nearest File
	for _, f := range t.Files {
		if _, ok := Below(f.Path, name); ok && f.Source != "" && (f.Built || f.Made != "") && len(f.Path) >= len(nearest.Path) {
			nearest = f
		}
	}
	if rest, _ := Below(nearest.Path, name); nearest.Source != "" {
		return path.Join(nearest.Source, rest)
	}
	return t.home(name)
}

// Has reports whether the Dockerfile or a script has created a file.
func (t *tree) Has(name string) bool { return t.at(name) != nil }

// read returns the content of a file that comes from the project. A file of a build that is still
// missing may be a copy of the one beside the build.
func (t *tree) read(name string) (string, error) {
	if text := t.textOf(name); text != "" {
		return text, nil
	}
	source := t.source(name)
	if source == "" && path.Ext(name) == ".sh" {
		if built := t.Locate(name); BuildOutput.MatchString(built) {
			source = path.Clean(BuildOutput.ReplaceAllString("./"+built, "/"))
		}
	}
	if source == "" {
		return "", fs.ErrNotExist
	}
	return readText(t.project, source)
}

// info describes a file for a script, and reports whether it exists.
func (t *tree) info(name string) (fs.FileInfo, bool) {
	if name == t.entered || t.isDir(name) {
		return fileInfo{path.Base(name), true}, true
	}
	isBuilt := BuildOutput.MatchString(name) && (t.built || slices.ContainsFunc(t.Files, func(f File) bool {
		_, ok := Below(f.Path, name)
		return ok && f.Built
	}))
	if isBuilt || path.Base(name) == "node_modules" && t.built {
		return fileInfo{path.Base(name), path.Ext(name[1:]) == "" || path.Base(name)[0] == '.'}, true
	}
	return fileInfo{name: path.Base(name)}, t.at(name) != nil
}

type fileInfo struct {
	name  string
	isDir bool
}

func (f fileInfo) Name() string     { return f.name }
func (f fileInfo) IsDir() bool      { return f.isDir }
func (fileInfo) Size() int64        { return 1 }
func (fileInfo) ModTime() time.Time { return time.Time{} }
func (fileInfo) Sys() any           { return nil }

func (f fileInfo) Mode() fs.FileMode {
	if f.isDir {
		return fs.ModeDir | fs.ModePerm
	}
	return fs.ModePerm
}

func (t *tree) isDir(name string) bool {
	return slices.Contains(baseDirectories, name) ||
		slices.ContainsFunc(t.at(name), func(f File) bool { return f.IsDir || f.Path != name || f.mayBeDir() })
}

// glob returns the paths that match a pattern, or else the pattern.
func (t *tree) glob(pattern string) (names []string) {
	for _, f := range t.Files {
		depth, parts := strings.Count(strings.TrimSuffix(f.Path, "/"), "/")+1, strings.Split(pattern, "/")
		if ok, _ := path.Match(pattern, f.Path); ok { // an invalid pattern matches nothing
			names = append(names, f.Path)
		} else if depth >= len(parts) || f.Source == "" {
			continue
		} else if ok, _ := path.Match(strings.Join(parts[:depth], "/")+"/", strings.TrimSuffix(f.Path, "/")+"/"); ok {
			matches, _ := fs.Glob(t.project, path.Join(f.Source, path.Join(parts[depth:]...)))
			for _, match := range matches {
				names = append(names, path.Join(f.Path, strings.TrimPrefix(match, f.Source+"/")))
			}
		}
	}
	if slices.Sort(names); names == nil {
		return []string{pattern}
	}
	return slices.Compact(names)
}

// place adds a file or a directory of a tree under another path.
func (t *tree) place(from *tree, name, target string) {
	if t.takeZone(name, target) {
		return
	}
	found := from.at(name)
	isOwn := func(f File) bool { return f.Path == name && f.Source+f.Made != "" }
	if len(found) > 0 && !slices.ContainsFunc(found, isOwn) && !BuildOutput.MatchString(path.Base(name)) {
		t.HasUnnamedBuilds = t.HasUnnamedBuilds || from.HasUnnamedBuilds
	}
	if found == nil || from.built && BuildOutput.MatchString(path.Base(name)) && !slices.ContainsFunc(found, isOwn) {
		made := File{Path: name, Made: name}
		if from.built || slices.ContainsFunc(from.Files, func(f File) bool { return f.Built }) {
			made.Source, made.Built = cmp.Or(from.Locate(name), from.home(name)), true
		}
		found = slices.Insert(found, 0, made)
	}
	for _, f := range found {
		rest, _ := Below(name, f.Path)
		f.Path, f.Built = path.Join(target, rest), f.Built || from.built && f.Source != "" && f.Made == ""
		t.add(f)
	}
}

// write notes that a command writes a file.
func (t *tree) write(name string) {
	if source := t.source(name); source != "" {
		t.add(File{Path: name, Source: source, Edited: true})
	} else {
		t.add(File{Path: name, Made: name})
	}
}

func (t *tree) add(f File) {
	if len(t.Files) <= maxFiles {
		isReplaced := func(old File) bool { return old == f || old.Path == f.Path && !old.IsDir && !old.mayBeDir() }
		if f.Source+f.Made != "" {
			t.forgetTexts(func(name string) bool { return strings.HasPrefix(name, strings.TrimSuffix(f.Path, "/")+"/") })
		}
		t.Files = append(slices.DeleteFunc(t.Files, isReplaced), f)
		for n, link := range t.Files {
			if link.linksTo == f.Path && f.linksTo == "" {
				t.Files[n] = f
				t.Files[n].Path, t.Files[n].IsLink = link.Path, true
			}
		}
	}
}

func (t *tree) mkdir(name string) {
	if name != "/" && Known(name) && t.at(name) == nil {
		t.add(File{Path: name, IsDir: true})
	}
}

func (t *tree) remove(pattern string) {
	dir, isContent := strings.CutSuffix(pattern, "/*")
	if isContent {
		t.lack(dir)
	}
	for _, name := range t.glob(pattern) {
		if !isContent {
			t.lack(name)
		}
		t.Files = slices.DeleteFunc(t.Files, func(f File) bool {
			_, ok := Below(name, f.Path)
			return ok
		})
	}
}
