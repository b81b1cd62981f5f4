package dev

import (
	"context"
	"io/fs"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/deploy"
	"github.com/wasmatrix/wasmatrix/cli/gobuild"
	"github.com/wasmatrix/wasmatrix/cli/spec"
)

// runProgram builds and runs a Go program until ctx ends, and again whenever a file of its module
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
		now := files.scanProgram(d.path, kept)
		addNew(now, files.scan(deploy.Walk(mounted, func(path string, _ fs.DirEntry) bool { return slices.Contains(kept, path) })))
		return now
	}
	for ctx.Err() == nil {
		seen := scan()
		if err := d.replace(ctx); err != nil && ctx.Err() == nil {
			showError(d.client, err)
			d.client.IO.Note("%s", d.fallback())
		}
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
		last = now
		client.Pause(ctx, min(devSettle+10*time.Since(began), devPatience)) // large projects get longer pauses
	}
}
