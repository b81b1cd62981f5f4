//go:build all

package e2e

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func blobFile(t *testing.T, content []byte) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "blob")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// storeBlob puts a blob into the bucket photos.
func storeBlob(t *testing.T, n *rig.Node, key string, content []byte, flags ...string) (b api.Blob) {
	t.Helper()
	n.JSON(&b, append([]string{"blob", "put", "--timeout", "1m", "photos", key, blobFile(t, content)}, flags...)...)
	return b
}

func hasBlob(t *testing.T, n *rig.Node, key string, content []byte, flags ...string) (b api.Blob) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "blob")
	n.JSON(&b, append([]string{"blob", "get", "--timeout", "1m", "photos", key, name}, flags...)...)
	if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, content) {
		t.Fatalf("blob %s has %d other bytes through %s: %v", key, len(got), n.Name, err)
	}
	return b
}

// blobCopy returns the file in which a node stores a content.
func blobCopy(n *rig.Node, content []byte) string {
	hash := fmt.Sprintf("%x", sha256.Sum256(content))
	return filepath.Join(n.DataDir, "blobs", hash[:2], hash)
}

func hasBlobCopy(n *rig.Node, content []byte) error {
	file, err := os.ReadFile(blobCopy(n, content))
	return errors.Join(err, rig.Want("a good copy on "+n.Name, bytes.HasPrefix(file, content), true))
}

func spoilBlobCopy(t *testing.T, n *rig.Node, content []byte) {
	t.Helper()
	rig.Wait(t, "the copy", time.Minute, func() error { return hasBlobCopy(n, content) })
	f, err := os.OpenFile(blobCopy(n, content), os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt([]byte{^content[0]}, 0)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

func refusesBlob(t *testing.T, r rig.Result, want string) {
	t.Helper()
	if r.Code != 1 || !strings.Contains(r.Stdout+r.Stderr, want) {
		t.Errorf("got %+v; want an error with %q", r, want)
	}
}

func TestBlobsOutliveAKilledNodeAndDamagedFiles(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	first, second := blobtest.Content(1, 3<<20), blobtest.Content(2, 3<<20)
	killed, others := c.Leader(), c.Followers()
	storeBlob(t, killed, "first", first)
	rig.WaitReady(t, c.Nodes()...)
	killed.Kill()
	hasBlob(t, others[0], "first", first)
	storeBlob(t, others[1], "second", second)

	killed.Restart()
	rig.WaitReady(t, killed)
	if err := hasBlobCopy(killed, second); err != nil {
		t.Fatal("the node was ready without the blob that it has missed: ", err)
	}

	spoilBlobCopy(t, killed, first)
	hasBlob(t, killed, "first", first)
	rig.Wait(t, "the copy to heal", time.Minute, func() error { return hasBlobCopy(killed, first) })
	spoilBlobCopy(t, others[0], second)
	refusesBlob(t, killed.CLI("operator", "verify"), `blob \"second\" in bucket photos`)
	if err := killed.CLI("operator", "verify").Err(); err != nil {
		t.Error("the second verification has failed: ", err)
	}

	for _, n := range c.Nodes() {
		spoilBlobCopy(t, n, first)
	}
	refusesBlob(t, killed.CLI("blob", "get", "photos", "first", "-"), "no node has a good copy")
	rig.Wait(t, "a warning", time.Minute, func() error {
		r := killed.CLI("status")
		return rig.Want("a warning in "+r.Stdout, strings.Contains(r.Stdout+r.Stderr, "finds no good copy of 1 blob"), true)
	})
}

func TestRemovedVoterLeavesItsBlobsBehind(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	content, removed := blobtest.Content(1, 1<<20), c.Followers()[0]
	storeBlob(t, removed, "a", content)
	stay := slices.DeleteFunc(c.Running(), func(n *rig.Node) bool { return n == removed })
	for _, n := range stay {
		rig.Wait(t, "the copy", time.Minute, func() error { return os.Remove(blobCopy(n, content)) })
	}
	stay[0].JSON(new(any), "node", "remove", "--timeout", "2m", removed.Name)
	removed.Kill()
	hasBlob(t, stay[0], "a", content)
}

func TestBlobsNeedARoleAndKeepTheirQuota(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	var viewer, operator struct{ Token string }
	n.JSON(&viewer, "token", "create", "--name", "vera", "--role", "viewer")
	n.JSON(&operator, "token", "create", "--name", "otto", "--role", "operator")
	file := blobFile(t, make([]byte, 600<<10))
	if err := n.CLIAs(operator.Token, "blob", "put", "--timeout", "1m", "photos", "a", file).Err(); err != nil {
		t.Fatal(err)
	}
	if r := n.CLIAs(viewer.Token, "blob", "ls"); !strings.Contains(r.Stdout, "photos") {
		t.Errorf("a viewer gets %+v", r)
	}
	for _, args := range []string{"ls photos", "get photos a -", "put photos a " + file, "rm photos a"} {
		refusesBlob(t, n.CLIAs(viewer.Token, strings.Fields("blob "+args)...), "PERMISSION_DENIED")
	}
	audit, err := os.ReadFile(filepath.Join(n.DataDir, "audit.log"))
	if err != nil || !strings.Contains(string(audit), "bucket=photos") {
		t.Errorf("the audit log lacks the upload: %s, %v", audit, err)
	}
	n.JSON(new(any), "provider", "update", "blob", "--set", "bucket_quota=1MiB")
	refusesBlob(t, n.CLI("blob", "put", "photos", "b", file), "--set bucket_quota=SIZE")
}

func TestBlobsInS3AreServedByTheNodesOfTheProvider(t *testing.T) {
	t.Parallel()
	at := storetest.Start(t).Storage
	c := product.Form(t, 1)
	c.Node("near").Start("--join", c.Any().Gossip(), "--label", "zone=s3")
	c.WaitFormed(2)
	url := strings.Replace(at.GetUrl(), "://", "://"+at.GetAccessKeyId()+":"+at.GetSecretAccessKey()+"@", 1) +
		"?endpoint=" + at.GetEndpoint() + "&region=" + at.GetRegion()
	far := c.Nodes()[0]
	rig.Wait(t, "the provider", time.Minute, func() error {
		return far.CLI("provider", "start", "blob", "--id", "media", "--on", "zone=s3", "--backend", url).Err()
	})
	waitProvider(t, far, "media", "running")
	content := blobtest.Content(1, 1<<20)
	storeBlob(t, far, "a.png", content, "--provider", "media", "--metadata", "Author=Zoë")
	for _, n := range c.Nodes() {
		if b := hasBlob(t, n, "a.png", content, "--provider", "media"); b.ContentType != "image/png" || b.Metadata["author"] != "Zoë" {
			t.Errorf("got %+v", b)
		}
	}
	if r := far.CLI("provider", "inspect", "media"); strings.Contains(r.Stdout, at.GetSecretAccessKey()) {
		t.Errorf("the secret is shown: %s", r.Stdout)
	}
}
