//go:build all

package soak

import (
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

// installApps puts each project together from testdata and a guest of the storms, and deploys it.
func (m *month) installApps() {
	m.apps = []*app{
		{name: "process", prepare: `cp ../testdata/process/* "$1"`, stores: []string{"synced", "named"}, upload: 32 << 20},
		{name: "express", prepare: `npm install --prefix "$1" --no-audit --no-fund --ignore-scripts`, stores: []string{"rows"},
			upload: 8 << 20},
		{name: "worker", prepare: `cp ../chaos/testdata/shelves.js "$1"`, stores: []string{"d1", "kv", "r2"}, upload: 16 << 20},
		{name: "objects", prepare: `cp ../chaos/testdata/counters.js "$1"`, stores: []string{"boxes"}},
	}
	for _, a := range m.apps {
		a.web, a.dir = m.web, m.t.TempDir()
		must(m.t, os.CopyFS(a.dir, os.DirFS(filepath.Join("testdata", a.name))))
		if said, err := exec.Command("sh", "-c", a.prepare, "sh", a.dir).CombinedOutput(); err != nil {
			m.t.Fatalf("%s: %v\n%s", a.prepare, err, said)
		}
		for _, store := range a.stores {
			a.clerks = append(a.clerks, &chaos.Clerk{Name: store, Shelf: shelf{a, store}, Nodes: len(m.cluster.Nodes()),
				Keep: 8, Remember: 8, Pause: 2 * time.Second, ReadsAlways: true})
		}
		m.deploy(a)
	}
}

// deploy changes the code of an app, and deploys it. All nodes must then answer with that version.
func (m *month) deploy(a *app) {
	a.version++
	file, code := "version.js", "export const version = '%d';\n"
	if a.name == "process" {
		file, code = "version.go", "package main\n\nconst version = %d\n"
	}
	must(m.t, os.WriteFile(filepath.Join(a.dir, file), fmt.Appendf(nil, code, a.version), 0o600))
	m.do(nil, "deploy", a.dir)
	for via := range m.cluster.Nodes() {
		a.want(via, http.MethodGet, "/version", "", fmt.Sprint(a.version))
	}
}

// restartInTurn restarts the nodes as docs/upgrading.md says.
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
	if result != nil {
		via.JSON(result, args...)
	} else if r := via.CLI(args...); r.Code != 0 {
		m.t.Fatalf("%q: %v\n%s", args, r.Err(), r.Stdout)
	}
}
