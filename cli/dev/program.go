package dev

import (
	"context"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/gobuild"
	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	"github.com/wasmatrix/wasmatrix/cli/upload"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const (
	// devPoll is the shortest pause between two looks at the files.
	devPoll = 50 * time.Millisecond
	// scriptSettle replaces devSettle for scripts. Editors write them at once, and a bundle that was
	// made too early costs little.
	scriptSettle = 20 * time.Millisecond
)

// programs holds what dev keeps between the builds of source code.
type programs struct {
	dir string // has their modules

	mu    sync.Mutex
	files scanner
	read  contents // the inputs of the last bundles, before they were read; zero for missing files
}

func newPrograms(dir string) *programs {
	return &programs{dir: dir, files: scanner{}, read: contents{}}
}

func (p *programs) builder() upload.Builder {
	return upload.Builder{Keep: p.dir, Development: true, Reads: func(path string) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if _, known := p.read[path]; !known {
			p.read[path] = p.files.scan(slices.Values([]string{path}))[path]
		}
	}}
}

// forget begins a new list of inputs.
func (p *programs) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.read)
}

// asRead returns the contents that the last bundles were made of.
func (p *programs) asRead() contents {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.read)
}

// scan returns the current contents of the same files.
func (p *programs) scan() contents {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.files.scan(maps.Keys(p.read))
}

// runProgram builds and runs source code until ctx ends, and again whenever one of its files
// changes.
func (d *devModule) runProgram(ctx context.Context) error {
	directories, err := spec.ParseFiles(d.client.Context)
	if err != nil {
		return err
	}
	var mounted []string
	for _, in := range directories {
		mounted = append(mounted, in.Dir)
	}
	files, kept := scanner{}, keptData(d.client.Context)
	scan := func() contents {
		now := d.programs.scan()
		if gobuild.Is(d.path) {
			addNew(now, files.scanProgram(d.path, kept))
		}
		addNew(now, files.scan(deploy.Walk(mounted, func(path string, _ fs.DirEntry) bool { return slices.Contains(kept, path) })))
		return now
	}
	for ctx.Err() == nil {
		d.programs.forget()
		seen := scan()
		if err := d.replace(ctx); err != nil && ctx.Err() == nil {
			showError(d.client, err)
			d.client.IO.Note("%s", d.fallback())
		}
		addNew(seen, d.programs.asRead())
		awaitChange(ctx, seen, scan, func() bool { return false })
	}
	return nil
}

// scanProgram returns the contents of the files that a Go program may be built from.
func (s scanner) scanProgram(dir string, except []string) contents {
	return s.scan(deploy.Walk([]string{gobuild.Sources(dir)}, func(path string, entry fs.DirEntry) bool {
		return deploy.NoSource(entry) && !isEmbeddable(entry) || slices.Contains(except, path)
	}))
}

// isEmbeddable reports whether a directory has the output of another tool, which Go programs often
// embed.
func isEmbeddable(entry fs.DirEntry) bool { return entry.Name() == "dist" || entry.Name() == "build" }

// awaitChange returns when files differ from what was seen, and have stopped changing, or when
// ready reports another reason.
func awaitChange(ctx context.Context, seen contents, scan func() contents, ready func() bool) {
	for last := seen; ctx.Err() == nil; {
		began, now := time.Now(), scan()
		if now.changed(seen) != "" && now.changed(last) == "" || ready() {
			return
		}
		pause := min(devPoll+10*time.Since(began), devPatience) // large projects get longer pauses
		switch changed := now.changed(last); {
		case jsbuild.Is(changed):
			pause = scriptSettle
		case changed != "":
			pause = max(pause, devSettle)
		}
		last = now
		retry.Pause(ctx, pause)
	}
}
