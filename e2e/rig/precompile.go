package rig

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// precompilations maps a product and a command to a function that returns the directory with their
// code.
var precompilations sync.Map

// Precompiled returns a product whose new nodes already have the code of the guests that a command
// starts. The first call runs the command on a node of its own, without a time limit. So the
// deadlines of tests include no build, and their nodes don't all compile the same guest. The user's
// cache keeps the code for other packages and later runs.
func (p Product) Precompiled(t T, command ...string) Product {
	t.Helper()
	cached, err := p.cachedCode(command)
	if err != nil {
		t.Fatal(err)
	}
	once, _ := precompilations.LoadOrStore(fmt.Sprintf("%q %q %q", p.Client, p.code, command),
		sync.OnceValue(func() string { return p.precompile(command, cached) }))
	if p.code = once.(func() string)(); p.code == "" {
		t.Fatalf("could not compile the guests of %q; the reason is above", command)
	}
	p.codeKey = filepath.Base(cached)
	return p
}

// WithJavaScript is like Precompiled, for the engine that all scripts share.
func (p Product) WithJavaScript(t T) Product {
	t.Helper()
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	return p.Precompiled(t, "run", "--http", "/", filepath.Join(root, "e2e", "rig", "testdata", "empty.js"))
}

// precompile returns a directory beside the binary, or "" if it has failed.
func (p Product) precompile(command []string, cached string) (dir string) {
	found := os.Chtimes(cached, time.Now(), time.Now()) == nil
	if found {
		p.code = cached
	}
	var s Scope
	ok := s.Do(func() {
		n := p.WithoutRace().Form(&s, 1).Any()
		cmd := n.commandTo(context.Background(), command, "--addr", n.Addr(), "--timeout", "30m")
		said, err := cmd.CombinedOutput()
		if err != nil {
			s.Fatalf("%q: %v\n%s", command, err, said)
		}
		n.Kill()
		if dir, err = os.MkdirTemp(filepath.Dir(p.Client), "code-"); err != nil {
			s.Fatal(err)
		}
		if err := os.CopyFS(dir, os.DirFS(n.codeDir())); err != nil {
			s.Fatal(err)
		}
		if found {
			return
		}
		if err := StoreCode(dir, cached); err != nil {
			s.Fatal(err)
		}
	})
	if !ok {
		return ""
	}
	return dir
}

// installCode gives a new node the code of its product, if that has any.
func (n *Node) installCode() error {
	code := n.installed().code
	files, err := os.ReadDir(n.DataDir)
	if isNew := errors.Is(err, fs.ErrNotExist) || n.Disk != nil && len(files) == 0; code == "" || !isNew {
		return nil
	}
	if n.Disk != nil {
		defer n.Disk.Sync()
	}
	return errors.Join(os.MkdirAll(n.DataDir, 0o700), os.CopyFS(n.codeDir(), os.DirFS(code)))
}

func (n *Node) codeDir() string { return filepath.Join(n.DataDir, "compiled") }
