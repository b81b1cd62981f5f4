//test:norace

package runtime

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestInvalidModulesAreRejectedInOneSentence(t *testing.T) {
	e := newEngine(t)
	good := tiny(oneFunction, exportStart, emptyCode)
	if m, err := compileBytes(e, good); err != nil {
		t.Fatalf("the valid module: %v", err)
	} else {
		m.Release()
	}
	imported := section(2, append([]byte{1, 3}, "env\x04grow\x00\x00"...)...)
	loops := slices.Concat([]byte{0}, bytes.Repeat([]byte{0x03, 0x40, 0x0b}, 25_000), []byte{0x0b})
	for name, c := range map[string]struct {
		module []byte
		want   string
	}{
		"empty":               {nil, "empty"},
		"text":                {[]byte("#!/bin/sh\n"), "not a WebAssembly module"},
		"head":                {good[:6], "truncated"},
		"truncated":           {good[:len(good)-3], "the module is"},
		"component":           {[]byte("\x00asm\x0d\x00\x01\x00"), "does not export wasi:cli/run"},
		"module as component": {append([]byte("\x00asm\x01\x00\x01\x00"), good[8:]...), "version 1, layer 1"},
		"version":             {[]byte("\x00asm\x02\x00\x00\x00"), "version 2"},
		"import": {tiny(imported, oneFunction, section(7, append([]byte{1, 6}, "_start\x00\x01"...)...), emptyCode),
			"imports env.grow, which wasmatrix does not provide: these are symbols that the linker did not find"},
		"no _start":    {tiny(oneFunction, emptyCode), "no _start"},
		"damaged":      {tiny(oneFunction, exportStart, section(10, 1, 2, 0, 0xff)), "damaged"},
		"much memory":  {tiny(oneFunction, section(5, append([]byte{1, 0}, leb(65537)...)...), exportStart, emptyCode), "damaged"},
		"tag":          {tiny(oneFunction, section(13, 1, 0, 0), exportStart, emptyCode), "-fno-exceptions"},
		"imported tag": {tiny(section(2, append([]byte{1, 3}, "env\x01e\x04\x00\x00"...)...)), "-fno-exceptions"},
		"try":          {tiny(oneFunction, exportStart, section(10, 1, 5, 0, 0x06, 0x40, 0x0b, 0x0b)), "-fno-exceptions"},
		"try_table":    {tiny(oneFunction, exportStart, section(10, 1, 6, 0, 0x1f, 0x40, 0, 0x0b, 0x0b)), "-fno-exceptions"},
		"branches": {tiny(oneFunction, exportStart, section(10, slices.Concat([]byte{1}, leb(uint32(len(loops))), loops)...)),
			"function 0 (not counting imports) has 75000 branches"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := compileBytes(e, c.module)
			var refused *InvalidModuleError
			if !errors.As(err, &refused) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
				t.Fatalf("got %v, want one sentence with %q", err, c.want)
			}
		})
	}
}

// The imports and exports are checked before a module is compiled, as that may take half a minute.
func TestMissingImportsAndExportsAreReportedWithoutCompiling(t *testing.T) {
	const functions = 50_000
	body := append([]byte{8, 0}, 0x41, 1, 0x41, 2, 0x6a, 0x1a, 0x0b) // i32.const 1, i32.const 2, i32.add, drop, end
	body[0] = byte(len(body) - 1)
	code := section(10, slices.Concat(leb(functions), bytes.Repeat(body, functions))...)
	declared := section(3, append(leb(functions), make([]byte, functions)...)...)
	imported := func(names ...string) []byte {
		all := leb(uint32(len(names)))
		for n, name := range names {
			module, name, _ := strings.Cut(name, ".")
			all = slices.Concat(all, leb(uint32(len(module))), []byte(module), leb(uint32(len(name))), []byte(name))
			all = append(all, [][]byte{{0, 0}, {2, 0, 1}, {3, 0x7f, 0}}[n%3]...) // a function, a memory, a global
		}
		return section(2, all...)
	}
	for name, c := range map[string]struct {
		module []byte
		want   []string
	}{
		"browser": {tiny(imported("gojs.runtime.wasmExit"), declared, exportStart, code),
			[]string{"gojs.runtime.wasmExit", "GOOS=wasip1"}},
		"each kind": {tiny(imported("env.f", "env.memory", "env.base"), declared, exportStart, code),
			[]string{"imports env.f, env.memory (a memory), env.base (a global), which"}},
		"many": {tiny(imported("a.1", "b.2", "a.3", "b.4", "a.5", "b.6", "a.7"), declared, exportStart, code),
			[]string{"a.5 (a memory) and 2 more, which"}},
		"library": {tiny(declared, code), []string{"exports no _start function"}},
	} {
		t.Run(name, func(t *testing.T) {
			e, err := New(t.Context(), Config{CacheDir: t.TempDir()})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = e.Close(context.Background()) })
			_, err = compileBytes(e, c.module)
			var refused *InvalidModuleError
			if !errors.As(err, &refused) {
				t.Fatalf("got %v", err)
			}
			for _, want := range c.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("got %q, want it to contain %q", err, want)
				}
			}
			// Compiled code would be in the cache.
			e.CompiledFilesChanged()
			if files, _ := e.metrics.cache.usage(); files != 0 {
				t.Errorf("%d modules were compiled", files)
			}
		})
	}
}

// An Outline detects a truncated module, unless the cut is between two sections. Only the compiler
// notices that.
func TestOutlineDetectsTruncatedModules(t *testing.T) {
	sections := [][]byte{oneFunction, exportStart, emptyCode}
	whole := tiny(sections...)
	ends := map[int]bool{8: true}
	for n := range len(sections) + 1 {
		ends[len(tiny(sections[:n]...))] = true
	}
	for cut := 8; cut <= len(whole); cut++ {
		for piece := 1; piece <= 9; piece++ {
			err := outline(whole[:cut], piece)
			var refused *InvalidModuleError
			switch {
			case ends[cut] && err != nil:
				t.Errorf("cut between sections at %d, in pieces of %d: %v", cut, piece, err)
			case !ends[cut] && (!errors.As(err, &refused) || !strings.Contains(err.Error(), "truncated")):
				t.Errorf("cut at %d, in pieces of %d: %v", cut, piece, err)
			}
		}
	}
	if err := outline(append(slices.Clone(whole), 0, 0xff, 0xff, 0xff, 0xff, 0xff, 0x0f), 4); err == nil ||
		!strings.Contains(err.Error(), "damaged") {
		t.Errorf("a section of more than 32 bits: %v", err)
	}
}

// outline writes a module to an Outline in pieces.
func outline(module []byte, piece int) error {
	o := &Outline{}
	for part := range slices.Chunk(module, piece) {
		_, _ = o.Write(part) // never fails
	}
	return o.Close()
}
