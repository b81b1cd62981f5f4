package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// wasiServers compares one axum server as a process, in wasmtime and natively, and beside a process
// in Go.
func wasiServers(b *bench) {
	const wasi = "wasm32-wasip2"
	if !hasRust(b, wasi) {
		return
	}
	source, built := filepath.Join(b.root, "e2e", "testdata", "rust-servers"), filepath.Join(b.root, "bin", ".rust-servers")
	build := []string{"build", "--quiet", "--locked", "--release", "--bin", "axum", "--target-dir", built}
	runIn(b, source, "cargo", build...)
	runIn(b, source, "cargo", append(build, "--target", wasi)...)
	module, inGo := filepath.Join(built, wasi, "release", "axum.wasm"), filepath.Join(b.root, "e2e", "testdata", "process")

	ready := b.product.Precompiled(b, "run", "--process", module).Precompiled(b, "run", "--process", inGo)
	node, other := ready.Form(b, 1).Any(), ready.Form(b, 1).Any()
	run := func(n *rig.Node, args ...string) string {
		n.Run(append([]string{"--name", "web", "--process", "--http", "/", "--volume", "/", "--timeout", "5m"}, args...)...)
		return "http://" + n.Ingress()
	}
	servers := []server{
		{"process", run(node, module)}, {"Go process", run(other, "--capability", "sql=sql:read,sql:write", inGo)},
		{"native", listenOn(b, node.IP, "3001", filepath.Join(built, "release", "axum"))},
	}
	if hasWasmtime(b) {
		url := listenOn(b, node.IP, "3002", "wasmtime", "run", "-Sinherit-network,tcp,inherit-env", module)
		servers = append(servers, server{"wasmtime", url})
	}
	rates := compareServers(b, workTurn, []handler{{path: "/json", what: "axum: a JSON response", random: true}}, servers)[0]
	b.reportLeast("the same, compared to the Go process", rates["process"]/rates["Go process"], 1)
	if rates["wasmtime"] > 0 {
		b.reportLeast("the same, compared to wasmtime", rates["process"]/rates["wasmtime"], 0.5)
	}
	for _, s := range servers {
		besideIdleSockets(b, s)
	}
	idleProcesses(b, ready.Form(b, 1).Any(), module)
	idleSockets(b, node, servers[0].url)
}

// listenOn starts a server that takes its address from the variables HOST and PORT.
func listenOn(b *bench, ip, port, program string, args ...string) string {
	cmd := exec.Command(program, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "HOST="+ip, "PORT="+port), os.Stderr
	runNative(b, cmd, (*exec.Cmd).Start)
	url := "http://" + net.JoinHostPort(ip, port)
	rig.Wait(b, program, time.Minute, func() error { return getOK(url + "/json") })
	return url
}

func besideIdleSockets(b *bench, s server) {
	alone := askFor(b, workTurn, s.url+"/json", 1).p50
	defer openSockets(b, s.url, 3000).close()
	beside, most := askFor(b, workTurn, s.url+"/json", 1).p50, 0.0
	if s.name == "process" {
		most = 1.5
	}
	report(b, fmt.Sprintf("%s: a request beside 3,000 idle WebSockets (%s), compared to alone (%s)", s.name, show(beside, ""),
		show(alone, "")), beside.Seconds()/alone.Seconds(), most, "times")
}

// idleProcesses measures what each further process takes. They share their code.
func idleProcesses(b *bench, n *rig.Node, module string) {
	const count = 20
	start := func(number int) {
		name := fmt.Sprint("idle", number)
		n.Run("--name", name, "--process", "--http", name+".test/", "--volume", "/data", "--http-check", "/json", module)
	}
	empty := ownPSS(b, n)
	start(0)
	first := ownPSS(b, n)
	for number := range count {
		start(1 + number)
	}
	report(b, "memory (PSS) of the node for its first idle process, with the code", (float64(first)-float64(empty))/mib, 0, "MiB")
	report(b, "the same for each further one", (float64(ownPSS(b, n))-float64(first))/count/mib, 8, "MiB")
}
