//go:build all

package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/e2e/knot"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

// releasedWithProjects is version 0.5, which added projects, previews, DNS records and contents in
// S3.
const releasedWithProjects = "1510d6c3"

const galleryHost, galleryPreview = "gallery.example.test", "gallery-7.localhost"

// gallery is a cluster of that version, with the app in testdata/gallery and a preview of it.
type gallery struct {
	*rig.Cluster

	dns         *knot.Server
	photo       []byte
	filled      time.Time // when the app had only the entry "old"
	backup, key string    // the URL and the key of the continuous backup
	snapshot    string
}

// A client writes to a project while the nodes stop.
//
//test:long
func TestFormat5OpensWithProjectsPreviewsDNSAndS3(t *testing.T) {
	t.Parallel()
	old, _ := buildReleased(t, releasedWithProjects)
	if out, err := exec.Command(old.Node, "version").Output(); !strings.Contains(string(out), "QuickJS-NG 0.18.0") {
		t.Fatalf("the release lacks its own engine: %s (%v)", out, err)
	}
	g := formGallery(t, old.WithJavaScript(t))
	g.fill(t)
	w := startWriter(t, g.Nodes(), func(via *rig.Node, id int) error {
		return hostAnswerHas(via, galleryHost, fmt.Sprint("/store/", id), "200 stored")
	})
	w.waitForMore(t, "a write before the upgrade")
	upgradeAll(t, g.Cluster, product.WithJavaScript(t))
	w.waitForMore(t, "a write after the upgrade")
	g.hasOldData(t, g.Any())
	waitHostServes(t, g.Any(), galleryPreview, "/load/draft", "intact")
	w.stop()
	for _, id := range w.acknowledged() {
		waitHostServes(t, g.Nodes()[id%3], galleryHost, fmt.Sprint("/load/", id), "intact")
	}
	g.usesOldSettings(t)
	g.restores(t)
}

// formGallery forms a cluster that keeps DNS records, and its contents in S3.
func formGallery(t *testing.T, p rig.Product) *gallery {
	t.Helper()
	g := &gallery{photo: blobtest.Content(1, 300<<10)}
	s3 := storetest.Start(t).Storage
	g.Cluster = p.Form(t, 3, "--label", "public-ipv4=192.0.2.1")
	g.Setenv("AWS_ACCESS_KEY_ID="+s3.GetAccessKeyId(), "AWS_SECRET_ACCESS_KEY="+s3.GetSecretAccessKey())
	waitVoters(t, g.Cluster, 3)
	n := g.Any()
	g.dns = keepDNSRecords(t, n)
	storeBlob(t, n, "photo", g.photo)
	n.JSON(new(any), "blob", "move", "--timeout", "2m", "--detach", "--s3-endpoint", s3.GetEndpoint(), s3.GetUrl())
	return g
}

func (g *gallery) fill(t *testing.T) {
	t.Helper()
	n, dir := g.Any(), filepath.Join("testdata", "gallery")
	n.JSON(new(any), "deploy", "--timeout", "2m", dir)
	waitHostServes(t, n, galleryHost, "/store/old", "stored")
	g.filled = time.Now()
	n.JSON(new(any), "app", "previews", "--public", "gallery")
	n.JSON(new(any), "deploy", "--timeout", "2m", "--preview", "7", dir)
	waitHostServes(t, n, galleryPreview, "/store/draft", "stored")
	waitResolves(t, g.dns, galleryHost, "192.0.2.1")
	rig.Wait(t, "the contents to be in S3", 3*time.Minute, func() error {
		var s api.BlobStorage
		err := n.TryJSON(&s, "blob", "status")
		return errors.Join(err, rig.Want("the state", s.State, api.InS3))
	})
	g.backup, g.snapshot = "file://"+t.TempDir(), filepath.Join(t.TempDir(), "snapshot")
	_, g.key = startBackup(n, g.backup)
	waitGood(t, n, time.Now())
	n.JSON(new(any), "operator", "snapshot", "save", "--timeout", "1m", g.snapshot)
}

func (g *gallery) hasOldData(t *testing.T, n *rig.Node) {
	t.Helper()
	waitHostServes(t, n, galleryHost, "/load/old", "intact")
	waitHostServes(t, n, galleryHost, "/load/draft", "no row")
	hasBlob(t, n, "photo", g.photo)
}

// usesOldSettings needs the credentials for S3 and DNS, the history, and the record of the preview.
func (g *gallery) usesOldSettings(t *testing.T) {
	t.Helper()
	n := g.Any()
	rig.WaitReady(t, g.Nodes()...)
	for _, voter := range g.Nodes() {
		if err := os.RemoveAll(blobCopy(voter, g.photo)); err != nil {
			t.Fatal(err)
		}
	}
	hasBlob(t, n, "photo", g.photo)

	n.Run("--timeout", "1m", "--http", "new.example.test/", "--redirect", "https://"+galleryHost)
	waitResolves(t, g.dns, "new.example.test", "192.0.2.1")
	waitResolves(t, g.dns, galleryHost, "192.0.2.1")

	mustRefuse(t, n, "is a preview", "capability", "grant", "gallery-7.web", "sql=sql:database:gallery")
	n.JSON(new(any), "app", "rm", "--timeout", "2m", "--preview", "7", "gallery")

	waitHostServes(t, n, galleryHost, "/store/undone", "stored")
	n.JSON(new(any), "app", "restore", "--yes", "--timeout", "2m", "--to", g.filled.Format(time.RFC3339Nano), "gallery")
	waitHostServes(t, n, galleryHost, "/load/undone", "no row")
	waitHostServes(t, n, galleryHost, "/store/new", "stored")
	g.hasOldData(t, n)
}

// restores checks the old version's snapshot, and the backup that both versions have written.
func (g *gallery) restores(t *testing.T) {
	t.Helper()
	waitGood(t, g.Any(), time.Now())
	for _, n := range g.Nodes() {
		n.Kill()
	}
	for newEntry, from := range map[string][]string{"no row": {g.snapshot}, "intact": {g.backup, "--backup-key", g.key}} {
		n := product.WithJavaScript(t).New(t).Node("new")
		n.Start(append([]string{"--join-token", "", "--bootstrap-from"}, from...)...)
		g.hasOldData(t, n)
		waitHostServes(t, n, galleryHost, "/load/new", newEntry)
		n.Kill()
	}
}

// keepDNSRecords gives a node's cluster a name server for example.test.
func keepDNSRecords(t *testing.T, n *rig.Node) *knot.Server {
	t.Helper()
	zone := knot.Start(t, knot.Config{Zones: []string{"example.test"}})
	set := n.Command(t.Context(), "dns", "set", "--timeout", "1m", zone.URL)
	set.Stdin = strings.NewReader(knot.Secret)
	if out, err := set.CombinedOutput(); err != nil {
		t.Fatalf("dns set: %v\n%s", err, out)
	}
	return zone
}

func waitResolves(t *testing.T, zone *knot.Server, host, want string) {
	t.Helper()
	rig.Wait(t, "the record of "+host, 2*time.Minute, func() error {
		return rig.Want("its addresses", strings.Join(zone.Lookup(host, dns.TypeA), " "), want)
	})
}

func waitHostServes(t *testing.T, n *rig.Node, host, path, want string) {
	t.Helper()
	rig.Wait(t, host+path, 2*time.Minute, func() error { return hostAnswerHas(n, host, path, "200 "+want) })
}
