package preview1

import (
	"context"
	"io"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// Config configures a guest.
type Config struct {
	Args []string
	Env  []string // such as K=V
	// ArgsPadding is added to the size of the buffer that the guest needs for Args, in bytes.
	ArgsPadding int
	// Files is the guest's file system. It may be nil.
	Files *files.FS
	// LockFiles comes before each use of Files, and UnlockFiles after each call. They may be nil.
	LockFiles, UnlockFiles func()
	// Stdin is the guest's input. It may be nil, and its Read may block.
	Stdin io.Reader
	// Stdout and Stderr receive the guest's output. They may be nil.
	Stdout, Stderr io.Writer
	// Yield lets other guests compute, and Sleep suspends the guest. Both panic if its run is over.
	Yield func(context.Context)
	Sleep func(ctx context.Context, d time.Duration, wake <-chan struct{})
	// Starting is called for each function that the guest calls, before it runs. It may be nil.
	Starting func(function string, args []uint64)
	// IsProcess allows the requests in request.go. Restart carries out one of them, and may be nil.
	IsProcess bool
	Restart   func(args []string, env map[string]string)
	// MemoryLimit is the size to which the memory of a process may grow, in bytes.
	MemoryLimit uint64
}

// Guest is the state of a guest's WASI functions. A guest makes one call at a time. Between two
// runs, its Config may be replaced, except for the files.
type Guest struct {
	Config

	open []*descriptor // by number; nil if it is closed
	wake chan struct{} // receives a value when a socket may be ready; nil before the first one

	loaded     func() // wakes the guest; nil unless it polls files
	awaitsFile bool   // see AwaitsFile
}

// New returns the state of a new guest.
func New(cfg Config) *Guest {
	g := &Guest{Config: cfg}
	g.open = []*descriptor{{in: cfg.Stdin, reads: true}, {out: &g.Stdout, writes: true}, {out: &g.Stderr, writes: true}}
	if cfg.LockFiles != nil {
		defer cfg.UnlockFiles()
		cfg.LockFiles()
	}
	if cfg.Files != nil {
		g.open = append(g.open, &descriptor{file: cfg.Files.Root(), mount: "/"})
	}
	return g
}

// stale stands for a descriptor that the guest has opened before its snapshot was taken. It is
// closed, but its number isn't free until the guest closes it, too.
var stale = &descriptor{}

// Kept returns the numbers of the descriptors that the guest has opened and not closed.
func (g *Guest) Kept() (numbers []uint32) {
	for n, d := range g.open {
		if d == stale || d != nil && d.mount == "" && (d.file != nil || d.socket != nil) {
			numbers = append(numbers, uint32(n))
		}
	}
	return numbers
}

// Reserve makes calls with these numbers fail, instead of reaching a descriptor that is opened
// later.
func (g *Guest) Reserve(numbers []uint32) {
	for _, n := range numbers {
		for int(n) >= len(g.open) {
			g.open = append(g.open, nil)
		}
		g.open[n] = stale
	}
}

// descriptor is an open file, directory, socket or standard stream.
type descriptor struct {
	file   *files.File // nil for sockets and standard streams
	socket *sockets.Socket
	in     io.Reader  // of standard input; nil is empty
	out    *io.Writer // of standard output and error; nil discards it
	mount  string     // the path of a directory that was open from the start
	at     int64      // position in a file
	flags  uint16
	reads  bool
	writes bool

	loading *loading       // may be nil
	listing *files.Listing // nil until the guest reads the directory
}

const flagAppend, flagNonblocking = 1, 4

func (d *descriptor) isDirectory() bool {
	return d.file != nil && d.file.Info().Kind == files.Directory
}

// get returns an open descriptor. The rest of the call may use its file.
func (g *Guest) get(number uint32) (*descriptor, error) {
	d, err := g.peek(number)
	if err == nil && d.file != nil && g.LockFiles != nil {
		g.LockFiles()
	}
	return d, err
}

// peek is like get, for callers that don't use the file.
func (g *Guest) peek(number uint32) (*descriptor, error) {
	if uint64(number) >= uint64(len(g.open)) || g.open[number] == nil || g.open[number] == stale {
		return nil, errBadDescriptor
	}
	return g.open[number], nil
}

// add returns the lowest free number for a descriptor.
func (g *Guest) add(d *descriptor) uint32 {
	for n, taken := range g.open {
		if taken == nil {
			g.open[n] = d
			return uint32(n)
		}
	}
	g.open = append(g.open, d)
	return uint32(len(g.open) - 1)
}

func (g *Guest) close(number uint32) error {
	if uint64(number) < uint64(len(g.open)) && g.open[number] == stale {
		g.open[number] = nil
		return nil
	}
	d, err := g.get(number)
	if err != nil {
		return err
	}
	if d.file != nil {
		d.file.Close()
	}
	if d.socket != nil {
		d.socket.Close()
	}
	g.open[number] = nil
	return nil
}
