package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// cloneApp clones an app with 100 MB of rows and 10,000 blobs of 1 MB. One voter has them, because
// three would share a disk.
func cloneApp(b *bench) {
	const blobs, each = 10_000, int64(1e6)
	c := b.formed(1)
	n := c.Any()
	deployNeighbor(b, c, "shop")
	addRows(b, n, "shop", 100, randomText)
	client := blobClient(b, n)
	var uploads errgroup.Group
	uploads.SetLimit(4)
	for key := range blobs {
		uploads.Go(func() error {
			_, err := client.Put(context.Background(), "shop", fmt.Sprint(key), newNoise(each), capability.PutOptions{Size: new(each)})
			return err
		})
	}
	if err := uploads.Wait(); err != nil {
		b.Fatal(err)
	}
	before, began := bytesIn(b, filepath.Join(n.DataDir, "blobs")), time.Now()
	n.JSON(new(any), "app", "clone", "shop", "staging")
	report(b, "clone of an app with 100 MB of rows and 10 GB of blobs", time.Since(began), 10*time.Second, "")
	b.reportNone("further bytes in the contents of blobs", float64(bytesIn(b, filepath.Join(n.DataDir, "blobs"))-before))
}

func bytesIn(b *bench, dir string) (bytes int64) {
	if err := filepath.Walk(dir, func(_ string, file fs.FileInfo, err error) error {
		if err == nil && !file.IsDir() {
			bytes += file.Size()
		}
		return err
	}); err != nil {
		b.Fatal(err)
	}
	return bytes
}

// historyOfKeys compares how fast keys and blobs are overwritten with the version of -against.
func historyOfKeys(b *bench) {
	const what = "writes of %ss with their history, compared to the version of -against"
	if b.against == "" {
		reportAbsent(b, fmt.Sprintf(what, "key"), "needs -against", errors.New("no other version"))
		return
	}
	ours, own := deployNeighbor(b, b.formed(3), "shop"), b.product
	b.product = rig.NewProduct(b.against)
	theirs := deployNeighbor(b, b.formed(3), "shop")
	b.product = own
	for _, kind := range []string{"key", "blob"} {
		both := rates(b, ours+kind, theirs+kind)
		b.reportLeast(fmt.Sprintf(what, kind), both[0]/both[1], notSlower)
	}
}
