package main

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// starlingMonkey measures a handler in JavaScript that is built as most are, with more and fewer
// connections than the cores can serve at once. wasmtime runs the same component.
func starlingMonkey(b *bench) {
	source := filepath.Join(b.root, "bench", "testdata", "javascript", "handler.js")
	component := b.built(guest.BuildJavaScript(context.Background(), source))
	ours, _ := startHandler(b, b.formed(1), "js", component)
	servers := []struct{ name, url string }{
		{"StarlingMonkey", ours}, {"the same component in wasmtime", wasmtimeServe(b, component)},
	}
	connections := []int{16, httpConns}
	measured := map[string][]latency{}
	key := func(url string, conns int) string { return fmt.Sprint(url, conns) }
	for range httpRounds {
		for _, s := range servers {
			for _, conns := range connections {
				if s.url != "" {
					measured[key(s.url, conns)] = append(measured[key(s.url, conns)], ask(b, s.url, conns))
				}
			}
		}
	}
	for _, s := range servers {
		if s.url == "" {
			continue
		}
		few, many := median(measured[key(s.url, 16)]), median(measured[key(s.url, httpConns)])
		report(b, fmt.Sprintf("requests per second to %s, 16 connections", s.name), few.rate, 0, "")
		report(b, "p99 of these requests", few.p99, 0, "")
		if s.url != ours {
			report(b, fmt.Sprintf("requests per second to %s, %d connections", s.name, httpConns), many.rate, 0, "")
			report(b, "p99 of these requests", many.p99, 0, "")
			continue
		}
		b.reportLeast(fmt.Sprintf("requests per second to %s, %d connections", s.name, httpConns), many.rate, few.rate)
		report(b, "p50 of these requests", many.p50, 0, "")
		report(b, "p99 of these requests", many.p99, 5*many.p50, "")
	}
}
