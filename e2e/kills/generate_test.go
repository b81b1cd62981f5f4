//go:build all && linux

package kills

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"
)

// These are the lengths of a program's two parts, in requests.
const calmRequests, lastRequests = 40, 8

// slots is how many files a server can have open. The last one is for appending.
const slots = 4

// program is a list of requests, and the moment of the kill.
type program struct {
	seed uint64
	calm []request
	// last has only operations that are one system call, so that each is kept whole or not at all.
	last []request

	// The kill comes so long after all servers together have answered so many of the last requests.
	answers int
	delay   time.Duration
}

// request has operations in the form that testdata/go/main.go describes.
type request struct {
	method     string
	operations []string
}

// top returns the directory that has all files of the program.
func (p program) top() string { return fmt.Sprint(p.seed) }

// generator draws from so few names that most operations find their file.
type generator struct {
	*rand.Rand

	top string
}

func generate(seed uint64) program {
	p := program{seed: seed}
	g := generator{rand.New(rand.NewPCG(seed, 0)), p.top()}
	var first []string
	for _, dir := range []string{"", "/d", "/e", "/d/d", "/d/e", "/e/d"} {
		first = append(first, "mkdir "+g.top+dir)
	}
	first = append(first, "symlink "+pick(g, "d/d", "d/e", "e/d")+" "+g.top+"/l")
	p.calm = []request{{http.MethodPost, first}}
	for range calmRequests {
		p.calm = append(p.calm, g.request(g.anyOperation))
	}
	for range lastRequests {
		p.last = append(p.last, g.request(g.systemCall))
	}
	p.answers, p.delay = g.IntN(len(servers)*lastRequests+1), time.Duration(g.IntN(3000))*time.Microsecond
	return p
}

func pick[T any](g generator, from ...T) T { return from[g.IntN(len(from))] }

func (g generator) request(operation func() string) request {
	r := request{method: pick(g, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete)}
	for range pick(g, 1, 1, 2, 3, 6) {
		r.operations = append(r.operations, operation())
	}
	return r
}

func (g generator) anyOperation() string {
	switch n := g.IntN(100); {
	case n < 10:
		return g.open()
	case n < 16:
		return fmt.Sprint("write ", g.IntN(slots), " ", pick(g, 16<<10, 70_000, 1<<20+1), " ", g.IntN(256))
	case n < 24:
		return pick(g, "read ", "stat ") + g.path(g.anyName())
	case n < 26:
		return "list " + g.path(g.directory())
	case n < 28:
		return fmt.Sprint("fill ", g.top, "/many ", pick(g, 3, 40, 400))
	case n < 31:
		return pick(g, "rewrite ", "rewrite ", "clear ") + g.top + "/many"
	}
	return g.systemCall()
}

func (g generator) systemCall() string {
	slot, offset := g.IntN(slots), pick(g, 0, 0, 1, 100, 16<<10-1, 1<<20-2, 1<<20)
	switch n := g.IntN(100); {
	case n < 15:
		return g.open()
	case n < 40:
		return fmt.Sprint("write ", slot, " ", 1+g.IntN(200), " ", g.IntN(256))
	case n < 52: // on Linux, a position has no effect on a file for appending
		return fmt.Sprint("pwrite ", g.IntN(slots-1), " ", 1+g.IntN(200), " ", g.IntN(256), " ", offset)
	case n < 58:
		return fmt.Sprint("cut ", slot, " ", offset)
	case n < 62:
		return fmt.Sprint(pick(g, "close ", "close ", "sync "), slot)
	case n < 70:
		return fmt.Sprint("utimes ", g.path(g.anyName()), " ", 1+g.IntN(1_000_000_000))
	case n < 75:
		return pick(g, "mkdir ", "mkdir ", "rmdir ") + g.path(g.directory())
	case n < 80:
		return "unlink " + g.path(g.file())
	case n < 90:
		name := pick(g, g.file, g.file, g.file, g.directory)
		return "rename " + g.path(name()) + " " + g.path(name())
	case n < 95:
		return "link " + g.path(g.file()) + " " + g.path(g.file())
	}
	return "symlink " + g.below(g.anyName()) + " " + g.path(pick(g, "l", "m", "f"))
}

func (g generator) open() string {
	slot, mode := g.IntN(slots), "a"
	if slot < slots-1 {
		mode = pick(g, "r+", "w", "x", "c", "c")
	}
	return fmt.Sprint("open ", slot, " ", mode, " ", g.path(g.file()))
}

func (g generator) file() string      { return pick(g, "f", "f", "f", "g", "g", "g", "h", "m") }
func (g generator) directory() string { return pick(g, "d", "d", "d", "e", "e", "l", "l", "m") }
func (g generator) anyName() string   { return pick(g, g.file, g.directory)() }

func (g generator) path(name string) string { return g.top + "/" + g.below(name) }

// below returns a relative path that ends with a name. Each .. follows a name, also in the targets
// of links. So a path always leads below its start, and a native server touches no other files.
func (g generator) below(name string) string {
	for range pick(g, 0, 0, 1, 1, 1, 2) {
		name = g.directory() + pick(g, "/", "/", "/", "/../", "/./") + name
	}
	return name
}
