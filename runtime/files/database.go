package files

import (
	"io"
	"path"
	"strings"
)

// Databases are the SQLite files of a process, by their absolute paths. They are replicated
// databases, which the file system shows as files. Its methods may wait.
type Databases interface {
	// Paths returns those that existed when the process started.
	Paths() []string
	// Open returns the name of a file's database. It returns [ErrNotExist] unless the file exists or
	// may be created.
	Open(path string, create bool) (name string, err error)
	Size(path string) (int64, error)
	// Copy writes the file as it is at one moment.
	Copy(path string, to io.Writer) error
	Remove(path string) error
}

// database marks the file of a database. Each descriptor has a node of its own, which gets a copy
// with its first read.
type database struct {
	path   string
	copied bool
}

// showDatabases adds the files of the databases, and the directories above them.
func (f *FS) showDatabases() {
	root := &File{f, f.root}
	for _, name := range f.disk.Databases.Paths() {
		_ = root.MkdirAll("." + path.Dir(name)) // the next step reports that
		if _, err := f.OpenDatabase(name, false); err != nil {
			f.disk.Explain("the database %s has no file: %s", name, err)
		}
	}
}

// OpenDatabase returns the name of the database at an absolute path. It may wait.
func (f *FS) OpenDatabase(name string, create bool) (string, error) {
	name = path.Clean("/" + name)
	at, err := f.find(f.root, strings.TrimPrefix(name, "/"), true)
	switch n := at.node; {
	case err != nil:
		return "", err
	case f.disk.Databases == nil:
		return "", ErrNotPermitted
	case n == nil:
	case n.database != nil:
		return f.disk.Databases.Open(n.database.path, false)
	case n.kind != Regular:
		return "", ErrIsDirectory
	case n.data.size > 0 || len(n.packed) > 0:
		return "", ErrPlainFile
	}
	found, err := f.disk.Databases.Open(name, create || at.node != nil)
	if err != nil {
		return "", err
	}
	if at.node != nil { // programs create the file before SQLite does
		if err := f.remove(at.dir, at.name, at.node); err != nil {
			return "", err
		}
	}
	n := f.create(Regular)
	n.database = &database{path: name}
	if err := f.add(at.dir, at.name, n); err != nil {
		return "", err
	}
	at.dir.pin(1)
	return found, nil
}

// measure sets the size of a database's file.
func (f *FS) measure(n *node) (err error) {
	if n.database != nil {
		f.block(func() { n.data.size, err = f.disk.Databases.Size(n.database.path) })
		n.touch()
	}
	return err
}

// copyDatabase fills the node of a descriptor.
func (f *FS) copyDatabase(n *node) (err error) {
	f.truncate(n, 0)
	f.block(func() {
		yield := f.yield
		defer func() { f.yield = yield }()
		f.yield = func() {} // others compute anyway
		err = f.disk.Databases.Copy(n.database.path, appender{f, &n.data})
	})
	if n.database.copied = err == nil; err != nil {
		f.disk.Explain("can't copy the database %s: %s", n.database.path, err)
	}
	return err
}

type appender struct {
	fs *FS
	to *content
}

func (a appender) Write(b []byte) (int, error) { return a.fs.write(a.to, b, a.to.size) }

func (f *FS) removeDatabase(at location) (err error) {
	if f.block(func() { err = f.disk.Databases.Remove(at.node.database.path) }); err != nil {
		return err
	}
	at.dir.pin(-1)
	return f.remove(at.dir, at.name, at.node)
}
