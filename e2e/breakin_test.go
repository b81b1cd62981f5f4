//go:build all

package e2e

import (
	"bytes"
	"errors"
	"path"
	"strings"
	"testing"
	"time"

	storage "github.com/wasmatrix/wasmatrix/backup/store"
	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

// ruin overwrites and then deletes all objects in a directory.
func ruin(t *testing.T, s storage.Store, dir string) {
	t.Helper()
	for o, err := range s.List(t.Context(), dir, "") {
		if name := path.Join(dir, o.Name); o.Dir {
			ruin(t, s, name)
		} else if err = errors.Join(err, s.Put(t.Context(), name, []byte("ruined")), s.Delete(t.Context(), name)); err != nil {
			t.Fatal(err)
		}
	}
}

//test:s3
func TestRuinedBackupRestoresAClusterThatLocksTheOldOneOut(t *testing.T) {
	t.Parallel()
	server, old, c := storetest.StartVersioned(t), product.Form(t, 1), product.New(t)
	useStorage(c, server)
	server.Storage.AccessKeyId = storetest.WriterKey
	useStorage(old, server)
	n, url, photo := old.Any(), server.Storage.GetUrl(), blobtest.Content(1, 600<<10)
	var join, user struct{ Token string }
	n.JSON(&join, "join-token", "--timeout", "1m")
	n.JSON(&user, "token", "create", "--timeout", "1m", "--role", "admin", "--name", "deployer")
	tells(t, n, 0, "", "secret", "set", "payments", "known")
	deployWithPage(t, n, "shop", "first")
	storeBlob(t, n, "photo", photo)
	revoked := storetest.StartVersioned(t)
	move := []string{"blob", "move", revoked.Storage.GetUrl(), "--s3-endpoint", revoked.Storage.GetEndpoint()}
	tells(t, n, 0, "has no backup", move...)
	rig.Wait(t, "a test of the bucket that ends within its two seconds", time.Minute, func() error {
		if strings.Contains(tells(t, n, 0, ".*", "app", "erase-history", "photos", "--yes")[0], "contents as versions") {
			return nil
		}
		return errors.Join(errors.New("the erasure doesn't mention versions"), n.CLI(move...).Err())
	})
	_, key := startBackup(n, url)
	tells(t, n, 0, "has the same name", move...)
	waitGood(t, n, time.Now())
	query(t, n, "shop", "CREATE TABLE orders AS SELECT 1")
	if b := waitGood(t, n, time.Now()); b.Protection != storage.Protected {
		t.Errorf("the backup is %+v", b)
	}
	former, err := n.Identity()
	if err != nil {
		t.Fatal(err)
	}
	before := time.Now().Format(time.RFC3339Nano)
	n.Kill()
	storetest.NextSecond()
	stolen, err := storage.Open(server.Storage)
	if err != nil {
		t.Fatal(err)
	}
	ruin(t, stolen, "")
	revoked.Break(storetest.Refuse)

	n = c.Node("new")
	restore := []string{"--bootstrap-from", url, "--backup-key", key, "--bucket-at", before, "--new-identity", "--join-token"}
	for refusal, flags := range map[string][]string{
		"leave out --join":        {join.Token},
		"that of the old cluster": {join.Token, "--bootstrap-expect", "3", "--join", n.Gossip()},
		"after a restart":         {"", "--bucket-at", "1s"},
	} {
		n.Start(append(restore, flags...)...)
		if n.WaitExit(time.Minute) == 0 || !strings.Contains(n.Log(), refusal) {
			t.Fatalf("the node doesn't say %q", refusal)
		}
	}
	n.Start(append(restore, "")...)
	waitServes(t, n, "/shop/page", "first")
	waitLogged(t, n, "secret set`: payments")
	tells(t, n, 0, "", "blob", "move", url+"-contents")
	n.Kill()
	n.Restart()
	waitServes(t, n, "/shop/page", "first")
	wantRows(t, n, "shop", "SELECT * FROM orders", "[[1]]")
	hasBlob(t, n, "photo", photo)
	tells(t, n, 1, "backup", "backup", "verify", "--backup-key", key, url)
	if strings.Contains(n.CLI("join-token").Stdout, join.Token) || n.CLIAs(user.Token, "status").Code == 0 {
		t.Error("an old token works")
	}
	now, err := n.Identity()
	if err != nil || bytes.Equal(now.Authority.RawSubjectPublicKeyInfo, former.Authority.RawSubjectPublicKeyInfo) {
		t.Errorf("the authority has its old key, from which all signing keys are derived: %v", err)
	}
}
