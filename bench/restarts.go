package main

import (
	"context"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// rollingRestart measures how much data is copied when four hosts restart one after the other.
func rollingRestart(b *bench) {
	const parts, downFor = 10, 5 * time.Second
	c := b.formed(4)
	uploader(b, c.Any())
	client, size := blobClient(b, c.Any()), int64(90e6)
	for n := range parts {
		_, err := client.Put(context.Background(), "bench", strconv.Itoa(n), newNoise(size), capability.PutOptions{Size: &size})
		if err == nil {
			err = c.Any().CLI("sql", "--timeout", "2m", "bench",
				"CREATE TABLE IF NOT EXISTS t(v); INSERT INTO t SELECT randomblob(100000) FROM generate_series(1, 100)").Err()
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	settle := func() {
		rig.Wait(b, "good copies", 10*time.Minute, func() error { return c.Any().CLI("operator", "verify").Err() })
	}
	settle()
	var copied int64
	moved, voters, known := 0, c.Any().Status().Voters, storedFiles(c)
	for _, n := range c.Nodes() {
		n.Leave(time.Minute)
		time.Sleep(downFor)
		n.Restart()
		rig.WaitReady(b, c.Nodes()...)
		if now := c.Any().Status().Voters; !slices.Equal(now, voters) {
			moved, voters = moved+1, now
			settle()
		}
		now := storedFiles(c)
		for path, size := range now {
			copied += max(0, size-known[path])
		}
		maps.Copy(known, now)
	}
	b.reportNone("votes moved by a rolling restart of four hosts with 1 GB", float64(moved))
	report(b, "data copied meanwhile", float64(copied)/1e6, 50, "MB")
}

// storedFiles returns the sizes of the files with keys, databases and blobs on all nodes.
func storedFiles(c *rig.Cluster) map[string]int64 {
	all := map[string]int64{}
	for _, n := range c.Nodes() {
		for _, dir := range []string{"keys", "databases", "blobs"} {
			_ = filepath.Walk(filepath.Join(n.DataDir, dir), func(path string, info fs.FileInfo, err error) error {
				if err == nil && !info.IsDir() { // files come and go
					all[path] = info.Size()
				}
				return nil
			})
		}
	}
	return all
}
