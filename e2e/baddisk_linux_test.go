//go:build all

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/knot"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The disk of a process's host stalls once, and then hangs. A second disk hangs meanwhile.
//
//test:large
func TestLargeAppOutlastsAStallAndTwoBadOnes(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("waits for minutes; run `make large`")
	}
	c := formOnDisks(t)
	zone := keepDNSRecords(t, c.Any())
	c.Any().JSON(new(any), "deploy", "--timeout", "2m", filepath.Join("testdata", "gallery"))
	w := startWriter(t, c.Nodes(), func(via *rig.Node, id int) error {
		return hostAnswerHas(via, galleryHost, fmt.Sprint("/store/", id), "200 stored")
	})
	w.waitForMore(t, "the healthy cluster")
	waitInDNSExcept(t, zone, c, nil)
	rig.WaitReady(t, c.Nodes()...)
	before, term := c.Any().Inspect("gallery.web"), c.Any().Status().Term
	first := c.Get(before.NodeName)

	first.Disk.Break(rig.DiskHangs)
	<-time.After(2 * time.Second)
	first.Disk.Repair()
	w.waitForMore(t, "a disk that has stalled")
	if now := first.Inspect("gallery.web"); !now.StartedAt.Equal(*before.StartedAt) || first.Status().Term != term {
		t.Errorf("one stall has restarted the process, or ended term %d: %+v", term, now)
	}

	first.Disk.Break(rig.DiskHangs)
	waitInDNSExcept(t, zone, c, first)
	w.waitForMore(t, "two good disks")

	second := c.Get(first.Inspect("gallery.web").NodeName)
	second.Disk.Break(rig.DiskHangs)
	waitLogged(t, second, "a write to the raft log hangs")
	first.Disk.Repair() // only the third disk is good and has all writes
	w.waitForMore(t, "a repaired disk")
	waitInDNSExcept(t, zone, c, second)

	second.Disk.Repair()
	rig.WaitReady(t, c.Nodes()...)
	w.stop()
	for _, id := range w.acknowledged() {
		waitHostServes(t, c.Nodes()[id%3], galleryHost, fmt.Sprint("/load/", id), "intact")
	}
	first.JSON(new(any), "operator", "verify", "--timeout", "2m")
}

// formOnDisks forms a cluster of three nodes with simulated disks and public addresses.
func formOnDisks(t *testing.T) *rig.Cluster {
	t.Helper()
	var hosts []rig.Host
	for n := range 3 {
		disk, err := rig.NewDisk(t, filepath.Join(t.TempDir(), "disk"), 20<<30)
		if err != nil {
			t.Skip(err)
		}
		hosts = append(hosts, rig.Host{Disk: disk, Env: []string{fmt.Sprint("WASMATRIX_LABEL=public-ipv4=192.0.2.", n+1)}})
	}
	c := product.WithJavaScript(t).FormOn(t, hosts)
	waitVoters(t, c, 3)
	return c
}

func waitInDNSExcept(t *testing.T, zone *knot.Server, c *rig.Cluster, absent *rig.Node) {
	t.Helper()
	var want []string
	for at, n := range c.Nodes() {
		if n != absent {
			want = append(want, fmt.Sprint("192.0.2.", at+1))
		}
	}
	waitResolves(t, zone, galleryHost, strings.Join(want, " "))
}
