package main

import (
	"io"
	"os"
	"time"
)

func init() {
	same("file-replaced-while-open", func() string {
		d := newDir()
		f := must(os.Open(put(d+"config", "first")))
		defer f.Close()
		return say(os.Rename(put(d+"draft", "second"), d+"config"), get(d+"config"), string(must(io.ReadAll(f))), get(d+"draft"))
	})
	same("file-holes", func() string {
		f, tail := must(os.Create(newDir()+"holes")), make([]byte, 3)
		defer f.Close()
		must(f.WriteAt([]byte("xyz"), 2<<20))
		return say(f.Truncate(2<<20+1), f.Truncate(3<<20), errOf(f.ReadAt(tail, 2<<20)), tail, os.Remove(f.Name()))
	})
	same("file-times", func() string {
		name, then := put(newDir()+"dated", ""), time.Unix(1e9, 42)
		return say(os.Chtimes(name, then, then), must(os.Stat(name)).ModTime())
	})
}
