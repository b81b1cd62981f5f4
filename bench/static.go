package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"

	"github.com/dustin/go-humanize"
)

// staticFiles compares `run --static` with the file server of Go's net/http.
func staticFiles(b *bench) {
	dir, sizes := b.TempDir(), []int{1 << 10, 64 << 10}
	name := func(size int) string { return strconv.Itoa(size) + ".html" }
	for _, size := range sizes {
		if err := os.WriteFile(filepath.Join(dir, name(size)), bytes.Repeat([]byte("x"), size), 0o600); err != nil {
			b.Fatal(err)
		}
	}
	n := b.formed(1).Any()
	n.Run("--name", "site", "--static", dir, "--http", "/")
	native := netHTTP(b, "-serve-files", dir)
	for _, size := range sizes {
		rates := rates(b, native+"/"+name(size), "http://"+n.IP+":8080/"+name(size))
		what := "requests per second for a file of " + humanize.IBytes(uint64(size))
		report(b, what+", net/http's file server", rates[0], 0, "")
		b.reportLeast(what+", --static", rates[1], rates[0]/2)
	}
}
