//go:build all

package soak

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/chaos"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// project is a directory of testdata. Most need a guest of the storms to be complete.
type project struct {
	prepare string   // a shell command that completes the project in the directory $1
	stores  []string // that /shelf has
	upload  int      // bytes that /file gets each day
}

var projects = map[string]project{
	"process":    {`cp ../testdata/process/* "$1"`, []string{"synced", "named"}, 32 << 20},
	"express":    {`npm install --prefix "$1" --no-audit --no-fund --ignore-scripts`, []string{"rows"}, 8 << 20},
	"worker":     {`cp ../chaos/testdata/shelves.js "$1"`, []string{"d1", "kv", "r2"}, 16 << 20},
	"objects":    {`cp ../chaos/testdata/counters.js "$1"`, []string{"boxes"}, 0},
	"pocketbase": {`cp ../testdata/pocketbase/go.* "$1"`, []string{"notes"}, 0},
}

// install deploys a project as an app. No two apps have the same code.
func (m *month) install(from, name string) {
	a := &app{project: projects[from], name: name, web: m.web, dir: m.t.TempDir(), version: 1000 * len(m.apps)}
	must(m.t, os.CopyFS(a.dir, os.DirFS(filepath.Join("testdata", from))))
	if said, err := exec.Command("sh", "-c", a.prepare, "sh", a.dir).CombinedOutput(); err != nil {
		m.t.Fatalf("%s: %v\n%s", a.prepare, err, said)
	}
	path := filepath.Join(a.dir, "wasmatrix.yaml")
	file, err := os.ReadFile(path)
	must(m.t, err)
	renamed := strings.ReplaceAll(string(file), ": "+from, ": "+name) // the app, its host name and its queue
	must(m.t, os.WriteFile(path, []byte(renamed), 0o600))
	for _, store := range a.stores {
		a.clerks = append(a.clerks, &chaos.Clerk{Name: store, Shelf: shelf{a, store}, Nodes: len(m.cluster.Nodes()),
			Keep: 8, Remember: 8, Pause: 2 * time.Second, ReadsAlways: true})
	}
	m.apps = append(m.apps, a)
	m.deploy(a)
}

// deploy changes the code of an app, and deploys it. All nodes must then answer with that version.
func (m *month) deploy(a *app) {
	a.version++
	file, code := "version.js", "export const version = '%d';\n"
	if _, err := os.Stat(filepath.Join(a.dir, "go.mod")); err == nil {
		file, code = "version.go", "package main\n\nconst version = %d\n"
	}
	must(m.t, os.WriteFile(filepath.Join(a.dir, file), fmt.Appendf(nil, code, a.version), 0o600))
	m.do(nil, "deploy", a.dir)
	for via := range m.cluster.Nodes() {
		a.want(via, http.MethodGet, "/version", "", fmt.Sprint(a.version))
	}
}

// restartInTurn restarts the nodes as docs/reference/upgrading.md says.
func (m *month) restartInTurn() {
	m.web.restarting.Store(true)
	defer m.web.restarting.Store(false)
	for _, n := range append(m.cluster.Followers(), m.cluster.Leader()) {
		m.web.without(n, func() {
			must(m.t, rig.Want("the exit code of "+n.Name, n.Leave(2*time.Minute), 0))
			n.Restart()
			m.waitReady()
		})
	}
}

func (m *month) waitReady() { rig.WaitReady(m.t, m.cluster.Nodes()...) }

// undoAccident replaces an item in each store of an app, and restores the app to the time before.
func (m *month) undoAccident(a *app, fromBackup bool) {
	const value = "0123456789abcdef"
	old, late := fmt.Sprint("old-", m.deploys), fmt.Sprint("late-", m.deploys)
	order := func(verb, name, answer string) {
		for _, store := range a.stores {
			a.want(anyNode(), http.MethodPost, "/shelf", fmt.Sprintln(store, verb, store+"-"+name, value), answer+"\n")
		}
	}
	backUp := func() {
		now := time.Now()
		rig.Wait(m.t, "the backup", 2*time.Minute, func() error {
			var status struct {
				GoodAt time.Time `json:"good_at"`
			}
			m.do(&status, "backup", "status")
			return rig.Want("current", status.GoodAt.After(now), true)
		})
	}
	order("put", old, "")
	restore := []string{"app", "restore", a.name, "--yes", "--to", time.Now().Format(time.RFC3339Nano)}
	if fromBackup {
		backUp()
		restore = append(restore, "--from", m.backup.URL, "--backup-key", m.backup.Key)
	}
	order("remove", old, "")
	order("put", late, "")
	m.do(nil, restore...)
	order("get", old, value)
	order("get", late, "")
	order("remove", old, "")
}

// The process's volume has a bucket. A crash during a write leaves a blob there that no file uses.
const volumeBucket, orphan = "process.web.volume", "00000001/orphan"

func (m *month) leaveOrphan() {
	m.do(nil, "blob", "put", volumeBucket, orphan, "doc.go")
	m.wantOrphan(true)
}

func (m *month) wantOrphan(exists bool) {
	listed := m.cluster.Any().CLI("blob", "ls", volumeBucket)
	must(m.t, listed.Err())
	if strings.Contains(listed.Stdout, orphan) != exists {
		m.t.Errorf("the orphaned blob of the volume exists: %t, want %t", !exists, exists)
	}
}

// saveProfiles saves the heaps and goroutines of all nodes, which show where something has grown.
func (m *month) saveProfiles(name string) {
	m.do(nil, "operator", "debug", "--all", "--duration", "0", "--file", filepath.Join(m.results, name+".tar.gz"))
}

// saveWarnings saves what the apps have logged about failures, before it expires.
func (m *month) saveWarnings(day int) {
	var all []byte
	for _, a := range m.apps {
		r := m.cluster.Any().CLI("logs", "--level", "warn", "--since", (2 * dayLasts).String(), a.name)
		all = append(all, r.Stdout+r.Stderr...)
	}
	must(m.t, os.WriteFile(filepath.Join(m.results, fmt.Sprintf("apps-%d.log", day+1)), all, 0o600))
}

// do runs a command that must succeed. result may be nil.
func (m *month) do(result any, args ...string) {
	m.t.Helper()
	via := m.cluster.Nodes()[anyNode()]
	if !via.Runs() {
		via = m.cluster.Any()
	}
	if result != nil {
		via.JSON(result, args...)
		return
	}
	ctx, cancel := context.WithTimeout(m.t.Context(), 15*time.Minute) // all nodes compile on this one machine
	defer cancel()
	if said, err := via.Command(ctx, args...).CombinedOutput(); err != nil {
		m.t.Fatalf("%q: %v\n%s", args, err, said)
	}
}
