package jstest

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// Project returns a directory of CommonJS as a project that starts with one of its files.
func Project(t testing.TB, dir, entry string) App {
	t.Helper()
	var packed bytes.Buffer
	_, err := files.Packing{}.Pack(&packed, dir, 1<<20)
	must(t, err)
	image, err := files.Open(bytes.NewReader(packed.Bytes()), int64(packed.Len()))
	must(t, err)
	return App{
		Script: &script.Script{
			Source:   fmt.Appendf(nil, `({dir: '/app', entry: '/app/%s', translations: '/none', links: {}})`, entry),
			Settings: script.Settings{Process: true, Project: true, Node: true, NodeTimers: true, CommonJS: true},
		},
		Spec: runtime.Spec{Files: []files.Mount{{Path: "/app", Image: image}}, MemoryLimit: 128 << 20},
	}
}

// CompareWithNode runs a file of testdata in the installed Node.js and in a process. It must print
// the same in both, and end with the line "done". It draws a program for each seed from the
// variable FIRST to LAST.
func CompareWithNode(t *testing.T, entry string, first, last int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	app := Project(t, "testdata", entry)
	app.Spec.Env = map[string]string{"FIRST": fmt.Sprint(first), "LAST": fmt.Sprint(last)}
	node := exec.CommandContext(ctx, "node", entry) //nolint:gosec // a file of the test
	node.Dir, node.Env = "testdata", append(os.Environ(), "TMPDIR="+t.TempDir())
	for name, value := range app.Spec.Env {
		node.Env = append(node.Env, name+"="+value)
	}
	want, err := node.CombinedOutput()
	if err != nil || !bytes.HasSuffix(want, []byte("done\n")) {
		t.Fatalf("Node.js has not finished: %v\n%s", err, want)
	}
	exit, got := OpenProviders(t, false).RunProcess(ctx, t, app)
	ours, theirs := strings.Split(got, "\n"), strings.Split(string(want), "\n")
	for n := range min(len(ours), len(theirs)) {
		if ours[n] != theirs[n] {
			t.Fatalf("after\n%s\nthe process prints\n%s\nbut Node.js\n%s", strings.Join(ours[max(n-3, 0):n], "\n"), ours[n], theirs[n])
		}
	}
	if exit != (runtime.Exit{HasCode: true}) || len(ours) != len(theirs) {
		t.Errorf("the process has ended with %+v after %d lines, and Node.js after %d", exit, len(ours), len(theirs))
	}
}
