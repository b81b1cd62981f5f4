package agent

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	"github.com/wasmatrix/wasmatrix/store/blob/memory"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// The leader may answer the request by giving the volume to another writer.
func TestSuspendedProcessStoresItsFilesBeforeItAsksForClearance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		databases, writer := sqltest.Open(t), volume.NewWriter()
		connect := func() volume.Run {
			conn := databases.Connect("volume", false)
			t.Cleanup(conn.Close)
			return conn.Run
		}
		must(writer.Take(t.Context(), connect()))
		v, err := volume.Open(t.Context(), volume.Config{
			Read: connect(), Write: connect(), Blobs: &memory.Blobs{}, Bucket: "volume", Writer: writer, Quota: 1 << 20, Explain: t.Logf,
		})
		must(err)
		var work sync.WaitGroup
		defer work.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		work.Go(func() { _ = v.Run(ctx) }) // a sync returns its error
		fs := files.New(files.Config{Limit: 1 << 20, Disk: files.Disk{Volume: v, Path: "/data", Explain: t.Logf}})
		f, err := fs.Root().Open("data/note", files.How{Create: true})
		must(err)
		_, err = f.Write([]byte("text"), 0)
		must(err)

		c, p := newContact(), &process{instance: single(ctx), asked: ctx, mount: &mount{disk: &disk{volume: v}}}
		defer c.expiry.Stop()
		work.Go(func() {
			if err := p.resume(c); !errors.Is(err, context.Canceled) {
				t.Errorf("without a clearance, it has got %v", err)
			}
		})
		synctest.Wait()
		if !c.waited(p.id, time.Now()) {
			t.Fatal("the process doesn't ask for clearance")
		}
		r, err := connect()(ctx, capability.Statement{Text: "SELECT sum(size) FROM names JOIN files USING (file) WHERE name = 'note'"})
		must(err)
		if stored, _, _ := r.Rows.Next(); stored.Int != 4 {
			t.Errorf("the database has %d bytes of the file, want 4", stored.Int)
		}
	})
}
