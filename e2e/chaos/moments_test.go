//go:build all

package chaos

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const (
	albumDisk  = 640 << 20
	albumSlots = 6
)

// album is a cluster with the app in testdata/album, on disks that are 70 % full, and with a backup
// in a slow S3.
type album struct {
	*rig.Cluster

	t      *testing.T
	dice   *rand.Rand
	backup []string // the flags to read it
	puts   []albumPut
}

// albumPut is an acknowledged write.
type albumPut struct {
	slot, name string
	ended      time.Time
}

// In each round, the app stores, overwrites and deletes while a node is killed. Then it is cloned
// and restored to random moments of that time, in all the ways that there are. One restore loses
// its command and its leader.
//
//test:storm
func TestStormOfMoments(t *testing.T) {
	t.Parallel()
	startAlbum(t).play()
}

func (a *album) play() {
	t := a.t
	for round := range max(1, *rounds) {
		snapshot := filepath.Join(t.TempDir(), "snapshot")
		inWork, inRestore := true, true
		if *rounds == 0 { // the short run has time for one kill
			inWork = a.dice.IntN(2) == 0
			inRestore = !inWork
		}
		moment := a.work(func() {
			if inWork {
				victim := a.Nodes()[a.dice.IntN(3)]
				victim.Kill()
				a.audit("album")
				victim.Restart()
				rig.WaitReady(t, a.Nodes()...)
			}
			a.do("operator", "snapshot", "save", snapshot)
		})
		present, at, clone := a.audit("album"), moment(), fmt.Sprint("copy", round)
		a.do("app", "clone", "album", clone, "--to", at.Format(time.RFC3339Nano))
		a.deploy(clone)
		then := a.auditAt(clone, at)
		a.do("app", "rm", clone, "--data", "--yes")

		var undo time.Time
		if inRestore {
			undo = a.restoreInterrupted(at)
		} else {
			undo = a.restore(at).UndoAt
		}
		a.want("from the cluster", then)
		if round == 2 { // only in long runs
			a.uploadInterrupted(snapshot)
		}
		a.do("app", "restore", "album", "--yes", "--from", snapshot)
		a.audit("album")
		a.auditAt("album", a.restore(moment(), a.backup...).At)
		a.restore(undo)
		a.want("by the undo", present)
		a.keepDisksAsFull()
	}
}

// keepDisksAsFull shrinks the other file by what a node has stored. Before Raft compacts its logs,
// they take more room than these small disks have left for blobs.
func (a *album) keepDisksAsFull() {
	for _, n := range a.Nodes() {
		stored := bytesIn(n.DataDir, func(path string) bool { return path == "/other" })
		if err := os.Truncate(filepath.Join(n.DataDir, "other"), max(0, albumDisk*70/100-stored)); err != nil {
			a.t.Fatal(err)
		}
	}
}

func startAlbum(t *testing.T) *album {
	t.Helper()
	product, err := rig.Build(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	seed := cmp.Or(*seed, rand.Uint64N(1<<32))
	t.Logf("-chaos.seed %d", seed)
	hosts := make([]rig.Host, 3)
	for n := range hosts {
		disk, err := rig.NewVolume(t, filepath.Join(t.TempDir(), "disk"), albumDisk)
		if err != nil {
			t.Skip(err)
		}
		other := filepath.Join(disk.Path(), "other")
		if err := os.WriteFile(other, make([]byte, albumDisk*70/100), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.Remove(other) })
		hosts[n].DataDir = disk.Path()
	}
	s3 := storetest.Start(t)
	s3.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if <-time.After(rand.N(30 * time.Millisecond)); s3.Requests.Load()%500 == 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		server.ServeHTTP(w, r)
	})
	a, at := &album{Cluster: product.WithoutRace().FormOn(t, hosts), t: t, dice: rand.New(rand.NewPCG(seed, 0))}, s3.Storage
	a.Setenv("AWS_ACCESS_KEY_ID="+at.GetAccessKeyId(), "AWS_SECRET_ACCESS_KEY="+at.GetSecretAccessKey(),
		"AWS_ENDPOINT_URL="+at.GetEndpoint(), "AWS_REGION="+at.GetRegion())
	a.deploy("album")
	a.audit("album")
	rig.WaitReady(t, a.Nodes()...)
	a.backup = []string{"--from", at.GetUrl(), "--complete", "--backup-key", a.do("backup", "start", at.GetUrl()).Key}
	rig.Wait(t, "the first backup", time.Minute, func() error {
		return rig.Want("its time", a.do("backup", "status").GoodAt.IsZero(), false)
	})
	return a
}

type albumResult struct {
	Key    string
	At     time.Time
	UndoAt time.Time `json:"undo_at"`
	GoodAt time.Time `json:"good_at"`
}

func (a *album) do(args ...string) (result albumResult) {
	a.t.Helper()
	a.Any().JSON(&result, append(args, "--timeout", "5m")...)
	return result
}

func (a *album) deploy(app string) {
	a.do("deploy", "--set", "APP="+app, filepath.Join("testdata", "album"))
}

func (a *album) restore(to time.Time, flags ...string) albumResult {
	a.t.Helper()
	return a.do(append([]string{"app", "restore", "album", "--yes", "--to", to.Format(time.RFC3339Nano)}, flags...)...)
}

// call asks any node, also a dead one.
func (a *album) call(path string) (string, error) {
	resp, err := (&http.Client{Timeout: 20 * time.Second}).Post("http://"+a.Nodes()[rand.N(3)].IP+":8080/"+path, "", nil)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return string(body), cmp.Or(err, rig.Want(string(body), resp.StatusCode, http.StatusOK))
}

// work keeps the app busy before, during and after a fault. It returns a function that draws a
// moment near a write. Only the first slot is ever emptied.
func (a *album) work(fault func()) (moment func() time.Time) {
	var (
		working sync.WaitGroup
		done    atomic.Int64
	)
	ctx, stop := context.WithCancel(a.t.Context())
	defer working.Wait()
	defer stop()
	a.puts = nil
	working.Go(func() {
		for ; ctx.Err() == nil; <-time.After(20 * time.Millisecond) {
			slot := fmt.Sprint("slot", rand.N(albumSlots))
			if name, err := a.call("album/put/" + slot); slot == "slot0" {
				_, _ = a.call("album/drop/slot0")
			} else if err == nil {
				a.puts = append(a.puts, albumPut{slot, name, time.Now()})
				done.Add(1)
			}
		}
	})
	for _, next := range []func(){fault, stop} {
		enough := done.Load() + 30
		rig.Wait(a.t, "writes", 3*time.Minute, func() error { return rig.Want("enough", done.Load() >= enough, true) })
		next()
	}
	return func() time.Time {
		return a.puts[1+a.dice.IntN(len(a.puts)-1)].ended.Add(-time.Duration(a.dice.Int64N(int64(20 * time.Millisecond))))
	}
}

// audit returns the rows of an app when all their names lead to the right content.
func (a *album) audit(app string) (rows string) {
	a.t.Helper()
	rig.Wait(a.t, "the audit of "+app, 3*time.Minute, func() (err error) {
		rows, err = a.call(app + "/audit/all")
		return err
	})
	return rows
}

// auditAt also checks that the rows are neither older nor newer than a time.
func (a *album) auditAt(app string, at time.Time) string {
	a.t.Helper()
	rows, names := a.audit(app), map[string]string{}
	for row := range strings.FieldsSeq(rows) {
		slot, name, _ := strings.Cut(row, "=")
		if names[slot] = name; name > fmt.Sprint(at.UnixNano()) {
			a.t.Errorf("at %d, %s has the later row %s", at.UnixNano(), app, row)
		}
	}
	for _, put := range a.puts {
		if put.ended.Before(at) && names[put.slot] < put.name {
			a.t.Errorf("at %d, %s lacks %s=%s", at.UnixNano(), app, put.slot, put.name)
		}
	}
	return rows
}

func (a *album) want(how, rows string) {
	a.t.Helper()
	if got := a.audit("album"); got != rows {
		a.t.Errorf("restored %s, the app has %s; want %s", how, got, rows)
	}
}
