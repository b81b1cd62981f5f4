//go:build all

package gobuild

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

const readsFiles = `package main

import ("os"; "time")

func main() {
	shared, _ := os.Open("/data/parts")
	part := func(at int64) string { b := make([]byte, 2); shared.ReadAt(b, at); return string(b) }
	var results []chan string
	for _, read := range []func() string{
		func() string { b, _ := os.ReadFile("/data/whole"); return string(b) },
		func() string { _, err := os.ReadFile("/data/broken"); return err.Error() },
		func() string { return part(0) },
		func() string { return part(2) },
	} {
		result := make(chan string)
		results = append(results, result)
		go func() { result <- read() }()
	}
	time.AfterFunc(time.Millisecond, func() { os.Mkdir("/data/arrive", 0o700) })
	for _, result := range results {
		println(<-result)
	}
	os.WriteFile("/data/log", []byte("first"), 0o600)
	log, _ := os.OpenFile("/data/log", os.O_APPEND|os.O_WRONLY, 0)
	log.WriteString("entry")
	log.Close()
}
`

// countedVolume counts the closed files for which readers would wait.
type countedVolume struct {
	files.Volume

	awaited int
}

func (v *countedVolume) Closed(file uint64, changed bool) {
	v.Volume.Closed(file, changed)
	if changed {
		v.awaited++
	}
}

// All goroutines waited while the node fetched a file for one of them.
func TestUncachedFileStopsOnlyItsGoroutine(t *testing.T) {
	t.Parallel()
	engine, err := jstest.Engine()
	if err != nil {
		t.Fatal(err)
	}
	dir := project(t, map[string]string{"go.mod": goMod, "main.go": readsFiles})
	code := build(t, dir, Process)
	hash := fmt.Sprintf("%x", sha256.Sum256(code))
	module, err := engine.Compile(t.Context(), hash, func(context.Context) ([]byte, error) { return code, nil })
	if err != nil {
		t.Fatal(err)
	}
	defer module.Release()
	var output bytes.Buffer
	process := &runtime.Process{Guest: live.New(), Disk: jstest.ColdVolume(t, "whole", "broken", "parts")}
	defer process.Close()
	volume := &countedVolume{Volume: process.Disk.Volume}
	process.Disk.Volume = volume
	guest, err := engine.Instantiate(t.Context(), module, runtime.Spec{
		Args: []string{"app"}, MemoryLimit: 128 << 20, Scratch: 1 << 20, Stderr: &output, Process: process,
		Session: jstest.OpenProviders(t, false).Session(),
	})
	if err != nil {
		t.Fatal(err)
	}
	exit := guest.Run(t.Context())
	if want := "whole\nread /data/broken: input/output error\npa\nrt\n"; output.String() != want {
		t.Errorf("got %q and %+v, want %q", &output, exit, want)
	}
	if volume.awaited != 1 {
		t.Errorf("responses wait for %d closed files; want the new one, but no read or log entry", volume.awaited)
	}
}
