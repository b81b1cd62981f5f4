package dockerfile

import (
	"cmp"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// maxFiles limits the entries of a tree. Each copy of a directory can double them.
const maxFiles = 4096

// File is a file or a directory that the Dockerfile adds to its base image.
type File struct {
	// Path is absolute.
	Path string
	// Source is its path in the project, if it comes from there.
	Source string
	// Made is the first path of a file that the project lacks, such as the output of a compiler.
	// Without Source and Made, the file is a new directory.
	Made  string
	IsDir bool
	// Edited says that a command changes its content.
	Edited bool
}

// tree describes the files of a stage. Later entries cover earlier ones.
type tree struct {
	project fs.FS
	files   []File
}

// Below returns the path of name in dir, and reports whether name is dir or is in it. Both are
// clean and absolute.
func Below(dir, name string) (string, bool) {
	rest, ok := strings.CutPrefix(name+"/", strings.TrimSuffix(dir, "/")+"/")
	return cmp.Or(strings.Trim(rest, "/"), "."), ok
}

// at returns the entries for a path and for what was put below it.
func (t *tree) at(name string) (found []File) {
	for _, f := range t.files {
		if _, ok := Below(name, f.Path); ok {
			found = append(found, f)
		} else if rest, ok := Below(f.Path, name); ok && f.Source != "" {
			if info, err := fs.Stat(t.project, path.Join(f.Source, rest)); err == nil {
				found = append(found, File{Path: name, Source: path.Join(f.Source, rest), IsDir: info.IsDir()})
			}
		}
	}
	return found
}

// source returns the path in the project for a path in the tree, or "". A directory that was
// copied in parts counts, if these have kept their names.
func (t *tree) source(name string) (source string) {
	for _, f := range t.at(name) {
		if rest, _ := Below(name, f.Path); rest == "." && f.Source != "" {
			source = f.Source
		} else if dir, ok := strings.CutSuffix("./"+f.Source, "/"+rest); ok && source == "" {
			source = path.Clean(dir)
		}
	}
	return source
}

var (
	programDirectories = strings.Fields("/usr/local/sbin /usr/local/bin /usr/sbin /usr/bin /sbin /bin")
	baseDirectories    = append(strings.Fields("/ /etc /home /opt /root /srv /tmp /usr/share /var/lib"), programDirectories...)
)

func (t *tree) isDir(name string) bool {
	return slices.Contains(baseDirectories, name) ||
		slices.ContainsFunc(t.at(name), func(f File) bool { return f.IsDir || f.Path != name })
}

// glob returns the paths that match a pattern, or else the pattern.
func (t *tree) glob(pattern string) (names []string) {
	for _, f := range t.files {
		if ok, _ := path.Match(pattern, f.Path); ok { // an invalid pattern matches nothing
			names = append(names, f.Path)
		} else if rest, ok := Below(f.Path, pattern); ok && f.Source != "" {
			matches, _ := fs.Glob(t.project, path.Join(f.Source, rest))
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
	found := from.at(name)
	if found == nil {
		found = []File{{Path: name, Made: name}}
	}
	for _, f := range found {
		rest, _ := Below(name, f.Path)
		f.Path = path.Join(target, rest)
		t.add(f)
	}
}

func (t *tree) add(f File) {
	if len(t.files) <= maxFiles {
		t.files = append(slices.DeleteFunc(t.files, func(old File) bool { return old == f || old.Path == f.Path && !old.IsDir }), f)
	}
}

func (t *tree) mkdir(name string) {
	if name != "/" && Known(name) && t.at(name) == nil {
		t.add(File{Path: name, IsDir: true})
	}
}

func (t *tree) remove(pattern string) {
	for _, name := range t.glob(pattern) {
		t.files = slices.DeleteFunc(t.files, func(f File) bool {
			_, ok := Below(name, f.Path)
			return ok
		})
	}
}

// apply makes the changes of a command, if it is one of the usual commands for files.
func (t *tree) apply(c call) {
	var operands []string
	for n, arg := range c.args[1:] {
		if !strings.HasPrefix(arg, "-") && c.args[n] != "-m" {
			operands = append(operands, arg)
		}
	}
	inPlace := slices.ContainsFunc(c.args, func(arg string) bool { return strings.HasPrefix(arg, "-i") })
	for n, operand := range operands {
		switch name, command := absolute(c.dir, operand), path.Base(c.args[0]); {
		case command == "mkdir":
			t.mkdir(name)
		case command == "sed" && inPlace && t.source(name) != "" && !t.isDir(name):
			t.add(File{Path: name, Source: t.source(name), Edited: true})
		case c.conditional:
		case command == "rm":
			t.remove(name)
		case (command == "cp" || command == "mv") && n < len(operands)-1:
			for _, match := range t.glob(name) {
				target := absolute(c.dir, operands[len(operands)-1])
				if t.isDir(target) && path.Base(operand) != "." {
					target = path.Join(target, path.Base(match))
				}
				if t.place(t, match, target); command == "mv" {
					t.remove(match)
				}
			}
		}
	}
}
