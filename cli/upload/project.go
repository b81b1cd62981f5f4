package upload

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/builder/projectfiles"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// packProject packs the project of a request, and adds it to the spec. The packages are packed by
// themselves, so a change of the project's own files neither reads nor uploads them. The caller
// must close the files, also after an error.
func packProject(c *client.Client, req *spec.Request) (packed []*File, err error) {
	if !jsbuild.Is(req.Module) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "a project needs JavaScript or TypeScript; for %s, use files", req.Module)
	}
	p, err := readProject(req.Project, req.Module, req.Spec.GetEnv()["PWD"], req.Private)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "read the project: %w", err)
	}
	if req.OmitDev {
		p.omitDevelopment()
	}
	shipped, left := p.shipDatabases(req)
	own, replaced := split(p.own), p.replacedEnvFiles(req.Spec)
	parts := slices.Concat(own, split(p.packages))
	isEntry := func(f projectFile) bool { return f.name == p.entry }
	switch {
	case !slices.ContainsFunc(p.own, isEntry) && !slices.ContainsFunc(p.packages, isEntry):
		return nil, rpc.Errorf(rpc.InvalidRequest, "the module %s is left out of the project: check %s", p.entry, projectIgnoreFile)
	case 2*len(parts)+min(len(replaced), 1)+len(req.Directories) > fact.MaxMounts:
		return nil, rpc.Errorf(rpc.ResourceExhausted, "the project is too large, with %s: set omit-dev, "+
			"or list what the app doesn't need in %s", p.summary(), projectIgnoreFile)
	}
	fmt.Fprintf(c.IO.Err, "the project has %s\n", output.Clean(p.summary()))
	if len(p.notInImage) > 0 {
		fmt.Fprintf(c.IO.Err, ".dockerignore leaves out these directories: %s\n", output.Clean(strings.Join(p.notInImage, ", ")))
	}
	if len(shipped) > 0 {
		fmt.Fprintf(c.IO.Err, "it has these SQLite files, because Git tracks them: %s\n", output.Clean(someOf(shipped)))
	}
	if len(left) > 0 {
		c.IO.Remark("databases aren't deployed: %s; `wasmatrix volume put` copies one to the process. "+
			"If one is a part of the program, list it in `files`", someOf(left))
	}
	isOther := func(name string) bool { return !projectfiles.HasVariables(name) }
	if names := slices.DeleteFunc(slices.Clone(p.withheld), isOther); len(names) > 0 {
		fmt.Fprintf(c.IO.Err, "these env files stay on your machine: %s\n", output.Clean(strings.Join(names, ", ")))
	}
	for n, part := range parts {
		for _, where := range []string{jsbuild.ProjectPath, jsbuild.TranslationsPath} {
			sources := part
			pack := func() (*File, error) { return p.packFiles(c, part) }
			if where == jsbuild.TranslationsPath {
				sources = slices.DeleteFunc(slices.Clone(part), func(f projectFile) bool { return covers(req.Directories, f.name) })
				pack = func() (*File, error) { return p.packTranslations(c, sources) }
			}
			if n >= len(own) {
				pack = remembering(fmt.Sprint(p.dir, n, where), stateOf(sources), pack)
			}
			file, err := pack()
			if err != nil {
				return packed, err
			}
			file.Shown, packed = "the project", append(packed, file)
			req.Spec.Files = append(req.Spec.Files, &pb.FileMount{Path: where, FilesHash: file.Hash})
		}
	}
	if len(replaced) > 0 { // process.loadEnvFile throws without its file
		file, err := p.packReplacements(c, replaced, req.Spec)
		if err != nil {
			return packed, err
		}
		file.Shown, packed = "the project", append(packed, file)
		req.Spec.Files = append(req.Spec.Files, &pb.FileMount{Path: jsbuild.ProjectPath, FilesHash: file.Hash})
	}
	return packed, nil
}

// shipDatabases adds the SQLite files that Git tracks to the project's own files, and returns their
// names and those of the others. Without writable-files, or outside of the volume, a process
// couldn't open a shipped file. A file stays out if it may replace the migrated tables.
func (p *project) shipDatabases(req *spec.Request) (shipped, left []string) {
	for _, f := range p.databases {
		if !covers(req.Directories, f.name) {
			left = append(left, f.name)
		}
	}
	process := cmp.Or(req.Owner, req.Spec)
	if process.GetWritableFiles() && (!req.Migrated || process.GetDatabaseFile() != "") {
		shipped = slices.DeleteFunc(projectfiles.Tracked(p.dir, left), func(name string) bool {
			file := databaseOf(path.Join(jsbuild.ProjectPath, name))
			inVolume := strings.HasPrefix(file, strings.TrimSuffix(process.GetVolume(), "/")+"/")
			return !inVolume || file == path.Clean(process.GetDatabaseFile())
		})
	}
	for _, f := range p.databases {
		if slices.Contains(shipped, f.name) {
			p.own = append(p.own, f)
		}
	}
	return shipped, slices.DeleteFunc(left, func(name string) bool { return slices.Contains(shipped, name) })
}

// covers reports whether a mount replaces a file of the project. Such a file must have no
// translation, which would run in place of the mounted file.
func covers(mounts []spec.Directory, name string) bool {
	return slices.ContainsFunc(mounts, func(d spec.Directory) bool {
		below, ok := strings.CutPrefix(jsbuild.ProjectPath+"/"+name, strings.TrimSuffix(path.Clean(d.Path), "/")+"/")
		if !ok || d.Name != "" || d.Empty != nil {
			return ok && below == d.Name
		}
		_, err := os.Lstat(filepath.Join(d.Dir, below))
		return err == nil
	})
}

// split divides files into parts that each fit into a module, and whose translations do.
func split(all []projectFile) (parts [][]projectFile) {
	const most, overhead = MaxModule * 3 / 4, 2 << 10
	var size int64
	start := 0
	for n, f := range all {
		cost := int64(overhead)
		if f.mode.IsRegular() {
			cost += f.size
		}
		if size += cost; size > most || parts == nil {
			parts, size, start = append(parts, nil), cost, n
		}
		parts[len(parts)-1] = all[start : n+1]
	}
	return parts
}

// summary returns the number and size of the files, and the largest names at the top.
func (p *project) summary() string {
	const shown = 12
	sizes, count, total := map[string]uint64{}, 0, uint64(0)
	for _, f := range slices.Concat(p.own, p.packages) {
		if top, _, _ := strings.Cut(f.name, "/"); f.mode.IsRegular() {
			sizes[top], count, total = sizes[top]+uint64(f.size), count+1, total+uint64(f.size)
		}
	}
	names := slices.SortedFunc(maps.Keys(sizes), func(a, b string) int {
		return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a, b))
	})
	for n, name := range names {
		names[n] = name + " " + output.Size(sizes[name])
	}
	if len(names) > shown {
		names = append(names[:shown], fmt.Sprintf("and %d more", len(names)-shown))
	}
	return fmt.Sprintf("%d files of %s (%s)", count, output.Size(total), strings.Join(names, ", "))
}

func (p *project) packFiles(c *client.Client, part []projectFile) (*File, error) {
	wanted := map[string]bool{".": true}
	for _, f := range part {
		for name := f.name; !wanted[name]; name = path.Dir(name) {
			wanted[name] = true
		}
	}
	how := files.Packing{Timeless: true, Ignore: func(name string, _ bool) bool { return !wanted[name] }}
	file, _, err := packDirectory(c, p.dir, how)
	return file, err
}

func (p *project) packTranslations(c *client.Client, part []projectFile) (*File, error) {
	dir, err := os.MkdirTemp("", "wasmatrix-files-*")
	if err != nil {
		return nil, fmt.Errorf("translate the project: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // it has been packed
	progress := c.IO.Progress()
	var translator jsbuild.Translator
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for n, f := range part {
		if !f.mode.IsRegular() {
			continue
		}
		progress.Show("translating modules: %d of %d files", n, len(part))
		group.Go(func() error {
			code, err := translator.Translate(p.local(f.name))
			if code == nil {
				return err
			}
			target := filepath.Join(dir, jsbuild.ProjectPath, f.name)
			return errors.Join(os.MkdirAll(filepath.Dir(target), 0o700), os.WriteFile(target, code, 0o600))
		})
	}
	err = errors.Join(group.Wait(), os.MkdirAll(filepath.Join(dir, jsbuild.ProjectPath), 0o700))
	if progress.End(); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "translate the project: %w", err)
	}
	file, _, err := packDirectory(c, dir, files.Packing{Timeless: true})
	return file, err
}

// stateOf returns a hash that changes with the files, and with the program that translates them.
func stateOf(part []projectFile) string {
	sum := sha256.New()
	program, _ := os.Executable() // Stat fails, too
	if info, err := os.Stat(program); err == nil {
		fmt.Fprintln(sum, info.Size(), info.ModTime().UnixNano())
	}
	var line []byte
	for _, f := range part {
		if f.mode.IsDir() && path.Base(f.name) == "node_modules" { // builds create temporary files there
			continue
		}
		line = binary.AppendVarint(binary.AppendVarint(line[:0], f.size), f.modified)
		line = append(append(line, f.name...), 0)
		sum.Write(line)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// packedBefore is what the user's cache directory has about a part of a project.
type packedBefore struct {
	State, Hash string
	Size        int64
}

// remembering returns a function like pack. If the files are in the same state as the last time,
// its result has only their hash, and they are packed when a node lacks them.
func remembering(key, state string, pack func() (*File, error)) func() (*File, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return pack
	}
	name := filepath.Join(cache, "wasmatrix", "projects", fmt.Sprintf("%x.json", sha256.Sum256([]byte(key))))
	packAndNote := func() (*File, error) {
		file, err := pack()
		if err == nil && atomicfile.MkdirAll(filepath.Dir(name)) == nil {
			text, _ := json.Marshal(packedBefore{state, file.Hash, file.Size}) // these types never fail
			_ = atomicfile.Write(name, text)                                   // the next deploy packs again
		}
		return file, err
	}
	var before packedBefore
	if text, err := os.ReadFile(name); err != nil || json.Unmarshal(text, &before) != nil || before.State != state {
		return packAndNote
	}
	return func() (*File, error) { return &File{Hash: before.Hash, Size: before.Size, pack: packAndNote}, nil }
}

// packLate packs files of which only the hash was known.
func (f *File) packLate() error {
	if f.pack == nil {
		return nil
	}
	packed, err := f.pack()
	if err != nil {
		return err
	}
	if f.File, f.pack = packed.File, nil; packed.Hash != f.Hash {
		return rpc.Errorf(rpc.InvalidRequest, "node_modules changed while it was deployed: try again")
	}
	return nil
}

// reportProject passes the own files of a program's project to Reads.
func (b *Builder) reportProject(program Program) {
	if b.Reads == nil {
		return
	}
	if p, err := readProject(program.Project, program.Path, "", nil); err == nil { // Pack reports the error
		for _, f := range p.own {
			b.Reads(p.local(f.name))
		}
	}
}
