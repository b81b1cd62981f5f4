//go:build all

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// releasedWithVolumes is version 0.4, which added volumes, objects, logs and tokens for apps.
const releasedWithVolumes = "983dede2"

// studioRoutes lead to an object, and to two processes with volumes. One process runs on a voter,
// and the other one on the node with role agent.
var studioRoutes = []string{"/rooms", "/first", "/last"}

// studio is a cluster of that version, with the app in testdata/studio.
type studio struct {
	*rig.Cluster

	token       string    // for the app
	filled      time.Time // when the app had only the entries "old"
	backup, key string    // the URL and the key of the continuous backup
	snapshot    string
}

// Clients write to volumes and an object while the nodes stop.
//
//test:long
func TestFormat4OpensWithVolumesObjectsAndLogs(t *testing.T) {
	t.Parallel()
	old, _ := buildReleased(t, releasedWithVolumes)
	s := formStudio(t, old.WithJavaScript(t))
	s.fill(t)
	writers := map[string]*writer{}
	for _, route := range studioRoutes {
		writers[route] = startWriter(t, s.Nodes(), func(via *rig.Node, id int) error {
			return answerHas(via, fmt.Sprint(route, "/store/", id), "200 stored")
		})
	}
	for route, w := range writers {
		w.waitForMore(t, route+" before the upgrade")
	}
	upgradeAll(t, s.Cluster, product.WithJavaScript(t))
	studioHas(t, s.Get("n1"), "old")
	s.hasOldLogs(t)
	waitAdopted(t, s.Get("n1"))
	for route, w := range writers {
		w.waitForMore(t, route+" with proofs")
		w.stop()
	}
	for route, w := range writers {
		for _, id := range w.acknowledged() {
			waitServes(t, s.Nodes()[id%4], fmt.Sprint(route, "/load/", id), "intact")
		}
	}
	s.usesOldData(t)
	s.restores(t)
}

func formStudio(t *testing.T, p rig.Product) *studio {
	t.Helper()
	c := p.Form(t, 2, "--node-loss-grace", "5m") // the processes keep their instances while their nodes restart
	n := c.Any()
	var join struct{ Token string }
	n.JSON(&join, "join-token", "--role", "agent")
	c.Node("first").Start("--join", n.IP, "--label", "first=true")
	c.Node("last").Start("--join", n.IP, "--label", "last=true", "--join-token", join.Token)
	c.WaitFormed(4)
	waitVoters(t, c, 3)
	return &studio{Cluster: c}
}

func (s *studio) fill(t *testing.T) {
	t.Helper()
	n := s.Get("n1")
	for _, version := range []string{"VERSION=1", "VERSION=2"} {
		n.JSON(new(any), "deploy", "--timeout", "2m", "--set", version, filepath.Join("testdata", "studio"))
	}
	n.JSON(new(any), "capability", "grant", "studio.last", "kv=kv:read") // 0.4 doesn't sign later grants
	var created struct{ Token string }
	n.JSON(&created, "token", "create", "--app", "studio")
	s.token = created.Token

	for _, route := range studioRoutes {
		waitServes(t, n, route+"/store/old", "stored")
	}
	waitServes(t, n, "/rooms/arm", "armed")
	s.filled = time.Now()
	s.backup, s.snapshot = "file://"+t.TempDir(), filepath.Join(t.TempDir(), "snapshot")
	_, s.key = startBackup(n, s.backup)
	waitGood(t, n, s.filled.Add(2*time.Second)) // a node that is killed loses the last second of its logs
	n.JSON(new(any), "operator", "snapshot", "save", "--timeout", "1m", s.snapshot)
	s.hasOldLogs(t)
}

// studioHas checks an entry in the object and in both volumes, and that the alarm still rings.
func studioHas(t *testing.T, n *rig.Node, name string) {
	t.Helper()
	since := time.Now().UnixMilli()
	for _, route := range studioRoutes {
		waitServes(t, n, route+"/load/"+name, "intact")
	}
	waitServes(t, n, fmt.Sprint("/rooms/rangSince/", since), "true")
}

// hasOldLogs searches through two voters.
func (s *studio) hasOldLogs(t *testing.T) {
	t.Helper()
	for _, via := range []string{"first", "n2"} {
		rig.Wait(t, "the old logs through "+via, time.Minute, func() error {
			r := s.Get(via).CLIAs(s.token, "logs", "--search", "/old", "studio")
			for _, route := range studioRoutes {
				if line := "stored " + route[1:] + "/old"; !strings.Contains(r.Stdout, line) {
					return fmt.Errorf("%q is not in %+v", line, r)
				}
			}
			return r.Err()
		})
	}
}

// usesOldData checks the copies, the size of a volume, the history and the first release.
func (s *studio) usesOldData(t *testing.T) {
	t.Helper()
	n := s.Get("n1")
	rig.WaitReady(t, s.Nodes()...)
	n.JSON(new(any), "operator", "verify", "--timeout", "2m")

	for _, route := range studioRoutes {
		waitServes(t, n, route+"/store/undone", "stored")
	}
	waitServes(t, n, "/first/store/huge", "ENOSPC") // it would fit if the old file didn't count
	n.JSON(new(any), "app", "restore", "--yes", "--timeout", "2m", "--to", s.filled.Format(time.RFC3339Nano), "studio")
	n.JSON(new(any), "app", "rollback", "--timeout", "2m", "studio")
	waitServes(t, n, "/rooms/version", "1")
	studioHas(t, n, "old")
	for _, route := range studioRoutes {
		waitServes(t, n, route+"/load/undone", "no row")
		waitServes(t, n, route+"/store/new", "stored")
	}
}

// restores checks the old version's snapshot, and the backup that both versions have written.
func (s *studio) restores(t *testing.T) {
	t.Helper()
	waitGood(t, s.Get("n1"), time.Now())
	for _, n := range s.Nodes() {
		n.Kill()
	}
	for _, from := range []struct{ flags, entries []string }{
		{[]string{s.snapshot}, []string{"old"}},
		{[]string{s.backup, "--backup-key", s.key}, []string{"old", "new"}},
	} {
		n := product.WithJavaScript(t).New(t, "--label", "first=true", "--label", "last=true").Node("new")
		n.Start(append([]string{"--join-token", "", "--bootstrap-from"}, from.flags...)...)
		for _, name := range from.entries {
			studioHas(t, n, name)
		}
		n.Kill()
	}
}
