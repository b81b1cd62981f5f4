//go:build all

package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
)

func TestBootstrapWithContentsInS3ReadsThemFromTheBackupAlsoAfterARestart(t *testing.T) {
	t.Parallel()
	server, original, restored := storetest.Start(t), product.Form(t, 1), product.New(t)
	useStorage(original, server)
	useStorage(restored, server)
	old, file := original.Any(), filepath.Join(t.TempDir(), "photo")
	if err := os.WriteFile(file, []byte("a cat"), 0o600); err != nil {
		t.Fatal(err)
	}
	old.JSON(new(any), "blob", "put", "--timeout", "1m", "photos", "cat", file)
	old.JSON(new(any), "blob", "move", "--timeout", "1m", server.Storage.GetUrl()+"/contents")
	url, key := startBackup(old, server.Storage.GetUrl()+"/saved")
	waitGood(t, old, time.Time{})
	old.Kill()

	server.Break(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.Contains(r.URL.Path, "/saved/") && strings.Contains(r.URL.Path, "/blobs/") {
			storetest.Refuse(w, r, next)
		} else {
			next.ServeHTTP(w, r)
		}
	})
	n := restored.Node("new")
	n.Start("--bootstrap-from", url, "--backup-key", key, "--join-token", "")
	waitLogged(t, n, "from the snapshot or the backup")
	n.Kill()
	server.Mend()
	n.Restart()
	waitLogged(t, n, "restored the snapshot")
	n.JSON(new(any), "blob", "get", "--timeout", "1m", "photos", "cat", file+".copy")
	if got, err := os.ReadFile(file + ".copy"); err != nil || string(got) != "a cat" {
		t.Errorf("the blob has %q, %v", got, err)
	}
}
