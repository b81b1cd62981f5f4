package files

import (
	"context"
	"io"
)

// Disk has the files of a process that last. The zero value has none.
type Disk struct {
	// Volume is mounted at Path. It may be nil.
	Volume Volume
	Path   string
	// Writable lets the guest change the shipped files that lie in the volume: see overlay.go.
	Writable bool
	// OwnSQLite says that the guest may bring SQLite with it: see ownsqlite.go.
	OwnSQLite bool
	// Databases may be nil.
	Databases Databases
	// Shared connects the file systems that use the same volume and databases. It is nil if no other
	// one does, and only one guest uses this one.
	Shared *Shared
	// Explain is told why an operation has failed, if its error code doesn't say that.
	Explain func(format string, args ...any)
}

// VolumeRoot is the number of a volume's top directory.
const VolumeRoot = 1

// Volume stores a tree of files, by their numbers. The file system has the names in memory, and
// reports each change. Only Read, Write, Resize and the two syncs may wait.
type Volume interface {
	// Names returns the names that it had when it was opened, by their directory. It is called once.
	Names() map[uint64][]Stored
	// Together keeps the following changes from being stored in part, until end is called.
	Together() (end func())
	// Room returns an error unless another name fits.
	Room() error
	Create(kind Kind, target string) uint64
	Link(dir uint64, name string, file uint64)
	Unlink(dir uint64, name string)
	// Release deletes a file that has no name, and is not open.
	Release(file uint64)
	Touch(file uint64, modified, created int64)
	SetMode(file uint64, mode Mode)
	Space() Space

	// Read fills b, which doesn't reach beyond the end of the file.
	Read(file uint64, b []byte, at int64) error
	// Load reports whether a Read would wait. It then fetches the bytes in the background, and calls
	// done from another goroutine. done must not wait.
	Load(file uint64, at, size int64, done func(error)) bool
	Write(file uint64, b []byte, at int64) (int, error)
	Resize(file uint64, size int64) error
	// IsBehind reports whether so much isn't stored that further writes may soon have to wait.
	IsBehind() bool
	// Closed notes that the guest has closed a file. If the guest has changed more than the end of a
	// log, the responses to readers wait for the file, too.
	Closed(file uint64, changed bool)
	// Committed notes that the last change may have ended a commit of the guest's own SQLite. All
	// responses wait for it.
	Committed()

	// Sync waits until all changes are stored, and SyncClosed until names and closed files are. Any
	// goroutine may call them.
	Sync(context.Context) error
	SyncClosed(context.Context) error
}

// Stored is a name in a volume, with its file.
type Stored struct {
	Name, Target   string
	File           uint64
	Kind           Kind
	Mode           Mode
	Size, Modified int64
	Created        int64
}

// Databases are the SQLite files of a process, by their absolute paths. They are replicated
// databases, which the file system shows as files. Its methods may wait.
//
// Some methods take a function that changes the names in the file system. They call it at most
// once, and store both changes as one.
type Databases interface {
	// Paths returns those that existed when the process started.
	Paths() []string
	// Reload forgets the known files, and reads them again.
	Reload() error
	// Found adds a file that another guest on the same disk has created.
	Found(path, name string)
	// IsSettled reports whether other guests would find the same database at each path.
	IsSettled() bool
	// Name returns the database of a known file, or "".
	Name(path string) string
	// Open returns the name of a file's database. It returns [ErrNotExist] unless the file exists or
	// may be created.
	Open(path string, create bool) (name string, err error)
	// Stat returns the size of a file, and a number that changes with each commit.
	Stat(path string) (size, version int64, err error)
	// Copy writes the file as it is at one moment.
	Copy(path string, to io.Writer) error
	// Import turns a plain file into a database.
	Import(path string, content io.Reader, change func() error) error
	// Move renames and removes files. Their connections keep their content.
	Move(moves []Move, change func() error) error
	// Truncate removes a file. Its connections fail until the path has a database again. With keep,
	// a restart before that finds the old database.
	Truncate(path string, keep bool, change func() error) error
	// Awaited reports whether connections wait for the new content of a truncated file.
	Awaited(path string) bool
	// Replaced notes that a file has taken the place of another database.
	Replaced(path string)
}

// Move is the new path of a database. To is empty for one that is removed.
type Move struct {
	From, To string
	// IfVersion makes the removal fail if the database has another version. Rows that others write
	// after that are kept in a database without a file. It may be nil.
	IfVersion *int64
}
