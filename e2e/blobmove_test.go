//go:build all

package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func TestContentsMoveToS3AndBackWithoutTheirCommand(t *testing.T) {
	t.Parallel()
	c, s3 := product.Form(t, 1), storetest.Start(t)
	n, at, content := c.Any(), s3.Storage, blobtest.Content(1, 300<<10)
	c.Setenv("AWS_ACCESS_KEY_ID="+at.GetAccessKeyId(), "AWS_SECRET_ACCESS_KEY="+at.GetSecretAccessKey())
	reach := func(state string, args ...string) {
		t.Helper()
		rig.Wait(t, "the state "+state, 3*time.Minute, func() error {
			var s api.BlobStorage
			err := n.TryJSON(&s, append([]string{"blob"}, args...)...)
			return cmp.Or(err, rig.Want("the state", s.State, state))
		})
	}
	refuse := func(which func(*http.Request) bool) {
		s3.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if which(r) {
				storetest.Refuse(w, r, server)
				return
			}
			server.ServeHTTP(w, r)
		})
	}
	storeBlob(t, n, "photo", content)

	refuse(func(r *http.Request) bool { return r.Method == http.MethodDelete })
	refusesBlob(t, n.CLI("blob", "move", at.GetUrl(), "--s3-endpoint", at.GetEndpoint(), "--timeout", "1m"), "nothing was changed")
	reach(api.OnDisks, "status")

	refuse(func(r *http.Request) bool { return r.ContentLength >= int64(len(content)) })
	reach(api.Moving, "move", at.GetUrl()+"/", "--s3-endpoint", at.GetEndpoint(), "--detach")
	n.Kill()
	s3.Mend()
	n.Restart()
	reach(api.InS3, "status")

	refuse(func(r *http.Request) bool { return !strings.Contains(r.Header.Get("Authorization"), "new-key") })
	reach(api.InS3, "move", strings.Replace(at.GetUrl(), "//", "//new-key:very-secret@", 1)+"?endpoint="+at.GetEndpoint())
	if err := os.RemoveAll(blobCopy(n, content)); err != nil {
		t.Fatal(err)
	}
	hasBlob(t, n, "photo", content)
	status := n.CLI("status", "--timeout", "1m").Stdout
	if !strings.Contains(status, at.GetUrl()) || strings.Contains(status+n.CLI("events").Stdout+n.Log(), "very-secret") {
		t.Errorf("the status lacks the bucket, or the secret is visible: %s", status)
	}

	next := storetest.Start(t)
	if err := os.RemoveAll(blobCopy(n, content)); err != nil {
		t.Fatal(err)
	}
	reach(api.InS3, "move", at.GetUrl(), "--s3-endpoint", next.Storage.GetEndpoint())
	s3.Break(storetest.Refuse)
	reach(api.OnDisks, "move", "disks")
	next.Break(storetest.Refuse)
	hasBlob(t, n, "photo", content)
}

func TestMoveToSmallDisksAsksBeforeItShortensTheHistory(t *testing.T) {
	t.Parallel()
	disk, err := rig.NewVolume(t, filepath.Join(t.TempDir(), "disk"), 400<<20) // the history gets 40 MiB
	if err != nil {
		t.Skip(err)
	}
	c, s3 := product.New(t), storetest.Start(t)
	useStorage(c, s3)
	n := c.NodeOn("n1", rig.Host{DataDir: disk.Path()})
	n.Start()
	rig.Wait(t, "the node", time.Minute, n.Ready)
	storeBlob(t, n, "film", blobtest.Content(1, 45<<20))
	n.JSON(new(any), "blob", "move", "--timeout", "2m", s3.Storage.GetUrl())
	n.JSON(new(any), "blob", "rm", "photos", "film")
	rig.Wait(t, "the deleted content to be counted", 2*time.Minute, func() error {
		var status api.BlobStorage
		err := n.TryJSON(&status, "blob", "status")
		return errors.Join(err, rig.Want(fmt.Sprintf("%+v", status), status.S3Bytes > status.SizeBytes+40<<20, true))
	})
	mustRefuse(t, n, "of the deleted contents that S3 keeps for undo", "blob", "move", "disks")
}
