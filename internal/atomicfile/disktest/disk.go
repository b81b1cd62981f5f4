package disktest

import (
	"cmp"
	"io"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// sector is the unit in which writes tear. It is small, so that short records tear, too.
const sector = 32

// Disk is a directory on a simulated disk. It is safe for concurrent use.
type Disk struct {
	Dir string

	t      T
	before atomic.Pointer[func(path string) error]

	mu    sync.Mutex // guards the nodes
	nodes []*node    // the first one is Dir
}

// T is a test of package testing or rapid.
type T interface {
	Cleanup(func())
	Fatalf(string, ...any)
}

// node is a file or a directory, with what it had at its last sync.
type node struct {
	file    *os.File // keeps its identity and content after it is deleted
	info    fs.FileInfo
	content []byte
	names   map[string]*node
	// dropped is the content at a failed sync. As in Linux, later syncs succeed without storing it.
	dropped []byte
}

// New simulates the disk of a directory until the test ends. What is there counts as synced.
func New(t T, dir string) *Disk {
	d := &Disk{Dir: dir, t: t}
	t.Cleanup(func() {
		for _, n := range d.nodes {
			_ = n.file.Close() // it was only read
		}
	})
	d.must(filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return d.store(d.nodeAt(path), path, false)
	}))
	Intercept(t, dir, d.sync)
	return d
}

// intercepted has the functions of Intercept, by directory.
var intercepted sync.Map

// Intercept replaces the syncs in a directory and below it, until the test ends.
func Intercept(t T, dir string, sync func(*os.File) error) {
	intercepted.Store(dir, sync)
	t.Cleanup(func() { intercepted.Delete(dir) })
	atomicfile.Simulator.Store(new(func(f *os.File) (bool, error) {
		for path := f.Name(); path != filepath.Dir(path); path = filepath.Dir(path) {
			if sync, ok := intercepted.Load(path); ok {
				return true, sync.(func(*os.File) error)(f)
			}
		}
		return false, nil
	}))
}

// WithoutSyncs returns a new directory whose syncs do nothing, which makes a test faster.
func WithoutSyncs(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	Intercept(t, dir, func(*os.File) error { return nil })
	return dir
}

// BeforeSync sets a function that may delay each sync, or make it fail. It gets the path with which
// the file was opened. nil removes the function.
func (d *Disk) BeforeSync(f func(path string) error) { d.before.Store(&f) }

func (d *Disk) sync(f *os.File) (failure error) {
	if before := d.before.Load(); before != nil && *before != nil {
		failure = (*before)(f.Name())
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := cmp.Or(d.find(info), d.nodeAt(f.Name())); n != nil {
		err = d.store(n, f.Name(), failure != nil)
	}
	return cmp.Or(failure, err)
}

func (d *Disk) store(n *node, path string, fails bool) (err error) {
	if n.info.IsDir() {
		if !fails {
			n.names = d.namesAt(path)
		}
		return nil
	}
	now, err := n.read()
	if fails {
		n.dropped = now
		return err
	}
	n.dropped = n.dropped[:min(len(n.dropped), len(now))]
	old := append(n.content, make([]byte, len(n.dropped))...) //nolint:gocritic // content is replaced
	for at, b := range n.dropped {
		if now[at] == b {
			now[at] = old[at]
		}
	}
	n.content = now
	return err
}

func (n *node) read() ([]byte, error) {
	return io.ReadAll(io.NewSectionReader(n.file, 0, math.MaxInt64))
}

func (d *Disk) find(info fs.FileInfo) *node {
	if at := slices.IndexFunc(d.nodes, func(n *node) bool { return os.SameFile(n.info, info) }); at >= 0 {
		return d.nodes[at]
	}
	return nil
}

// nodeAt returns what is at a path now, or nil.
func (d *Disk) nodeAt(path string) *node {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	info, err := file.Stat()
	d.must(err)
	if n := d.find(info); n != nil {
		d.must(file.Close())
		return n
	}
	d.nodes = append(d.nodes, &node{file: file, info: info})
	return d.nodes[len(d.nodes)-1]
}

func (d *Disk) namesAt(dir string) map[string]*node {
	names := map[string]*node{}
	entries, _ := os.ReadDir(dir) // a deleted directory has none
	for _, e := range entries {
		names[e.Name()] = d.nodeAt(filepath.Join(dir, e.Name()))
	}
	return names
}

// AfterPowerFailure replaces the directory to with what a power failure could leave now. With the
// seed 0, that is only what was synced.
func (d *Disk) AfterPowerFailure(to string, seed uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	random := rand.New(rand.NewPCG(seed, 0))
	d.must(os.RemoveAll(to))
	d.copyDir(d.nodes[0], d.Dir, to, func() bool { return seed == 0 || random.IntN(2) == 0 })
}

func (d *Disk) copyDir(dir *node, from, to string, lost func() bool) {
	d.must(os.Mkdir(to, 0o700))
	now := d.namesAt(from)
	all := maps.Clone(now)
	maps.Copy(all, dir.names)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		n := now[name]
		if lost() {
			n = dir.names[name]
		}
		switch {
		case n == nil:
		case n.info.IsDir():
			d.copyDir(n, filepath.Join(from, name), filepath.Join(to, name), lost)
		default:
			d.must(os.WriteFile(filepath.Join(to, name), d.tear(n, lost), 0o600))
		}
	}
}

func (d *Disk) tear(n *node, lost func() bool) []byte {
	now, err := n.read()
	d.must(err)
	left := make([]byte, len(now))
	if lost() {
		left = make([]byte, len(n.content))
	}
	copy(left, n.content)
	for at := 0; at < min(len(now), len(left)); at += sector {
		if !lost() {
			copy(left[at:], now[at:min(len(now), at+sector)])
		}
	}
	return left
}

func (d *Disk) must(err error) {
	if err != nil {
		d.t.Fatalf("simulate a disk: %v", err)
	}
}
