package files

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// Config configures the file system of a guest.
type Config struct {
	// Mounts are the packed directories. Later ones cover files of earlier ones with the same path.
	Mounts []Mount
	// Limit is how much the guest may write, in bytes.
	Limit int64
	// Dir is a directory of the host for temporary storage. The default is that of the system.
	Dir string
	// DiskFull reports whether guests may not use more of the host's disk. It is called for each
	// further mebibyte that the guest writes. It may be nil.
	DiskFull func() bool
	// Yield is called now and then during long operations. It may panic to end the guest. It may be
	// nil.
	Yield func()
	Disk  Disk
	// Block runs a function that may wait for the disk. Loses is told the name of the first file
	// outside of /tmp whose change ends with the guest. Both may be nil.
	Block func(func())
	Loses func(name string)
	// With Refuses, files outside of /tmp can't be created or changed. With RefusesCommit, the guest's
	// own SQLite can change only databases in /tmp and in the volume. Both are told the file's name.
	Refuses, RefusesCommit func(name string)
}

// Mount places an image at an absolute path.
type Mount struct {
	Path  string
	Image *Image
	// Deployed is when the instance got the image, in nanoseconds since 1970. It may be 0.
	Deployed int64
	// Build says that the image is the output of a build: see overlay.go.
	Build bool
}

// FS is the file system of one guest. Its methods and those of its files are not safe for
// concurrent use. With [Disk.Shared], their caller must hold that lock. Its parts point to each
// other, so an FS must not be copied.
type FS struct {
	shared *Shared
	own    Shared // unless the disk has one

	hooks   hooks
	quota   quota
	tree    tree
	scratch scratch
	storage storage
	records records
	overlay overlay
	sqlite  sqliteFiles
	updater updater

	deployed int64
	open     []*File
	locks    int // ranges that the guest has locked
	mappings int // see [File.Map]
}

// New returns a file system. It has a directory /tmp. With [Disk.Shared], the next call must be
// [FS.Join].
func New(cfg Config) *FS {
	root, builds := newRoot(cfg.Mounts)
	f := &FS{}
	s := cmp.Or(cfg.Disk.Shared, &f.own)
	f.shared = s
	f.hooks = hooks{yield: cfg.Yield, block: cfg.Block, explain: cfg.Disk.Explain}
	f.quota = quota{limit: min(cfg.Limit, MaxLimit), targets: &s.index.targets}
	f.tree = tree{hooks: &f.hooks, quota: &f.quota, shared: s, root: root}
	f.scratch = scratch{hooks: &f.hooks, quota: &f.quota, dir: cfg.Dir, full: cfg.DiskFull}
	f.storage = storage{
		hooks: &f.hooks, quota: &f.quota, tree: &f.tree, scratch: &f.scratch, index: &s.index,
		volume: cfg.Disk.Volume, reportsCommits: cfg.Disk.OwnSQLite, loses: cfg.Loses, refuses: cfg.Refuses,
	}
	f.records = records{shared: s, volume: cfg.Disk.Volume, top: cfg.Disk.Path}
	f.overlay = overlay{
		hooks: &f.hooks, quota: &f.quota, tree: &f.tree, storage: &f.storage, records: &f.records,
		writable: cfg.Disk.Writable, builds: builds,
	}
	f.sqlite = sqliteFiles{
		hooks: &f.hooks, quota: &f.quota, tree: &f.tree, scratch: &f.scratch, storage: &f.storage, overlay: &f.overlay,
		findUpdated: f.updater.findUpdated, catalog: cfg.Disk.Databases, own: cfg.Disk.OwnSQLite, refusesCommit: cfg.RefusesCommit,
	}
	f.updater = updater{
		hooks: &f.hooks, tree: &f.tree, storage: &f.storage, records: &f.records, overlay: &f.overlay, sqlite: &f.sqlite,
	}
	if f.hooks.yield == nil {
		f.hooks.yield = func() {}
	}
	if f.hooks.block == nil {
		f.hooks.block = func(do func()) { do() }
	}
	for _, m := range cfg.Mounts {
		f.deployed = max(f.deployed, m.Deployed)
	}
	if cfg.Disk.Volume != nil {
		f.overlay.prepare(cfg.Disk.Path)
	}
	if cfg.Disk.Shared == nil {
		f.mount()
	}
	return f
}

// mount adds the files of the volume and the databases.
func (f *FS) mount() {
	s := f.shared
	s.members, s.joined = append(s.members, f), true
	if v := f.storage.volume; v != nil {
		s.load(v, f.hooks.explain)
		f.records.byKey = s.records
		f.overlay.mount(s.newestBuild() == f)
	}
	if f.sqlite.catalog != nil {
		f.sqlite.files = map[*node]bool{}
		f.showDatabases(f.sqlite.catalog.Paths())
	}
	if f.overlay.writable {
		f.updater.dropUnchanged()
	}
}

// showDatabases adds the files of the databases, and the directories above them.
func (f *FS) showDatabases(paths []string) {
	root := &File{fs: f, node: f.tree.root}
	for _, name := range paths {
		_ = root.MkdirAll("." + path.Dir(name)) // the next step reports that
		if err := f.sqlite.showExisting(name); err != nil {
			f.hooks.explain("the database %s has no file: %s", name, err)
		}
	}
}

// UseLinuxPaths allows two things that WASI forbids. The guest can create symbolic links to
// absolute paths, which start at its own root. And ".." in that root is the root itself.
func (f *FS) UseLinuxPaths() { f.tree.linuxPaths = true }

// Root opens the directory /.
func (f *FS) Root() *File { return f.hold(f.tree.root) }

// RealPath returns the absolute path of a file, without symbolic links, "." and "..". It takes a
// path that is relative to the root.
func (f *FS) RealPath(path string) (string, error) {
	at, err := f.tree.existing(f.tree.root, path, true)
	switch {
	case err != nil:
		return "", err
	case at.dir != nil:
		return f.tree.pathOf(at.dir, at.name)
	}
	path, err = f.tree.pathOf(at.node, "")
	return cmp.Or(strings.TrimSuffix(path, "/"), "/"), err
}

// OpenDatabase returns the name of the database at an absolute path. A plain file becomes a
// database. It may wait, so the caller must have let other guests compute.
func (f *FS) OpenDatabase(name string, create bool) (string, error) {
	return f.sqlite.open(name, create)
}

// Used returns how much of the limit is used up, in bytes.
func (f *FS) Used() int64 { return f.quota.limit - f.quota.left() }

// Deployed returns the latest time of the mounts.
func (f *FS) Deployed() int64 { return f.deployed }

// Close releases everything that the guest has written. No file may be used afterwards.
func (f *FS) Close() error {
	if f.shared != &f.own && slices.Contains(f.shared.members, f) {
		f.leave()
	}
	return f.scratch.close()
}

// hooks holds the functions with which the file system calls the host. All parts share one value,
// so that [hooks.waiting] applies to all of them.
type hooks struct {
	yield   func()
	block   func(func())
	explain func(format string, args ...any)
}

// wait runs a function that waits for the databases, and may use the file system meanwhile.
func (h *hooks) wait(do func() error) (err error) {
	h.block(func() {
		defer h.waiting()()
		err = do()
	})
	return err
}

// waiting turns off the hooks that let other guests compute, for a time in which they do anyway.
func (h *hooks) waiting() (end func()) {
	yield, block := h.yield, h.block
	h.yield, h.block = func() {}, func(do func()) { do() }
	return func() { h.yield, h.block = yield, block }
}

func (h *hooks) refuse(err Error, format string, args ...any) error {
	h.explain(format, args...)
	return err
}

const (
	// entryCost is what a name in a directory counts towards the limit, in bytes. It takes a sixth of
	// that in the node's memory. targetCost is the same for each byte of a symbolic link.
	entryCost, targetCost = 4 << 10, 6
	// renameCost is the most that renaming a file may cost.
	renameCost = 6 * entryCost
	// maxOpen is how many files a guest can have open.
	maxOpen = 4096
	// MaxLimit is the largest limit for a guest, in bytes.
	MaxLimit = 64 << 30
)

// quota counts the bytes that a guest has used.
type quota struct {
	limit, used int64
	targets     *int64 // is [index.targets]
}

// charge adds to what the guest has used, or returns an error if that exceeds its limit.
func (q *quota) charge(bytes int64) error {
	if bytes > q.left() {
		return ErrNoSpace
	}
	q.used += bytes
	return nil
}

func (q *quota) refund(bytes int64) { q.used -= bytes }

func (q *quota) left() int64 { return q.limit - q.used - *q.targets }
