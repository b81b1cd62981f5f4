package jstest

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
	"github.com/wasmatrix/wasmatrix/store/blob/memory"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// ColdVolume returns a real volume at /data, whose files contain their names and aren't cached. No
// background load ends before the guest has created /data/arrive, which proves that it went on.
// Loads of a file named broken fail. Reads that stop the guest fail the test, except for files
// whose names begin with "blocking".
func ColdVolume(t testing.TB, names ...string) files.Disk {
	t.Helper()
	conn := sqltest.Open(t).Connect("shop.web.volume", false)
	t.Cleanup(conn.Close)
	cfg := volume.Config{
		Read: conn.Run, Write: conn.Run, Blobs: &memory.Blobs{}, Bucket: "b", Writer: volume.NewWriter(),
		Quota: 1 << 20, Explain: t.Logf,
	}
	numbers, arrive := storeFiles(t, cfg, names), make(chan struct{})
	nameIn := func(s capability.Statement) string {
		if v, _, _ := s.Args.Next(); strings.Contains(s.Text, "FROM contents") {
			return numbers[v.Int]
		}
		return ""
	}
	cfg.Read = func(ctx context.Context, s capability.Statement) (capability.Result, error) {
		if name := nameIn(s); name != "" && !strings.HasPrefix(name, "blocking") {
			t.Errorf("the whole guest waits for %s", name)
		}
		return conn.Run(ctx, s)
	}
	cfg.Loaders = []volume.Run{func(ctx context.Context, s capability.Statement) (capability.Result, error) {
		select {
		case <-arrive:
		case <-ctx.Done():
		}
		if nameIn(s) == "broken" {
			return capability.Result{}, errors.New("as ordered")
		}
		return conn.Run(ctx, s)
	}}
	v, err := volume.Open(t.Context(), cfg)
	must(t, err)
	var loading sync.WaitGroup
	loading.Go(func() { v.RunLoaders(t.Context()) })
	t.Cleanup(loading.Wait)
	return files.Disk{Volume: coldVolume{v, arrive}, Path: "/data", Explain: t.Logf}
}

// storeFiles returns the names by the numbers of their files.
func storeFiles(t testing.TB, cfg volume.Config, names []string) map[int64]string {
	t.Helper()
	var storing sync.WaitGroup
	defer storing.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	must(t, cfg.Writer.Take(ctx, cfg.Write))
	v, err := volume.Open(ctx, cfg)
	must(t, err)
	storing.Go(func() { _ = v.Run(ctx) }) // Sync returns its error
	numbers := map[int64]string{}
	for _, name := range names {
		file := v.Create(files.Regular, "")
		v.Link(files.VolumeRoot, name, file)
		_, err := v.Write(file, []byte(name), 0)
		must(t, err)
		numbers[int64(file)] = name
	}
	must(t, v.Sync(ctx))
	return numbers
}

type coldVolume struct {
	*volume.Volume

	arrive chan struct{}
}

func (v coldVolume) Link(dir uint64, name string, file uint64) {
	if v.Volume.Link(dir, name, file); name == "arrive" {
		close(v.arrive)
	}
}
