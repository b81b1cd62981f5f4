package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

const itemMiB = 10

// beyondDisks stores five times as much as a disk has, without waiting for S3. It then overwrites
// some of that, restores the app, clones it, and reads everything from the clone.
func beyondDisks(b *bench) {
	diskMiB := max(b.blobMiB/5, 400)
	what := fmt.Sprintf("writing %d MiB of blobs and files to disks of %d MiB", b.blobMiB, diskMiB)
	url := seaweedURL(b, what)
	if url == "" {
		return
	}
	c := formOnDisks(b, uint64(diskMiB)*mib)
	n, count := c.Any(), b.blobMiB/itemMiB
	run := func(args ...string) time.Duration {
		began := time.Now()
		n.JSON(new(any), append(args, "--timeout", "5m")...)
		return time.Since(began)
	}
	deploy := func(app string) {
		run("deploy", "--set", "APP="+app, filepath.Join(b.root, "bench", "testdata", "files"))
	}
	deploy("shop")
	run("blob", "move", url)
	rig.WaitReady(b, c.Nodes()...)
	all := items{b, n, blobClient(b, n), make([]byte, itemMiB*mib), make([]byte, itemMiB*mib)}
	_, _ = rand.Read(all.content) // never fails

	memory, began := watchMemory(b, c), time.Now()
	for item := range count {
		all.write(item, item)
	}
	report(b, what, float64(b.blobMiB)/time.Since(began).Seconds(), 0, "MiB/s")
	report(b, "more memory (RSS) of a node meanwhile, at most", memory(), 0, "MiB")
	moment := time.Now()
	for item := range count / 20 {
		all.write(item, count)
	}
	report(b, "restore after a twentieth was overwritten",
		run("app", "restore", "shop", "--yes", "--to", moment.Format(time.RFC3339Nano)), 0, "")
	report(b, "clone", run("app", "clone", "shop", "staging"), 0, "")
	deploy("staging")
	began = time.Now()
	for item := range count {
		all.check("staging", item)
	}
	report(b, "reading and comparing all of the clone", float64(b.blobMiB)/time.Since(began).Seconds(), 0, "MiB/s")
	var status api.BlobStorage
	n.JSON(&status, "blob", "status")
	report(b, "size in S3, with the clone and the history", float64(status.S3Bytes)/mib, 0, "MiB")
}

func formOnDisks(b *bench, size uint64) *rig.Cluster {
	hosts := make([]rig.Host, 3)
	for n := range hosts {
		disk, err := rig.NewVolume(b, filepath.Join(b.TempDir(), "disk"), size)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = os.RemoveAll(filepath.Join(disk.Path(), "blobs")) }) // a volume's files are copied at its end
		hosts[n].DataDir = disk.Path()
	}
	c := b.product.FormOn(b, hosts, "--max-memory", "768MiB")
	b.threeVoters(c)
	return c
}

// items are the data of an app. Every fourth one is a file, and the others are blobs.
type items struct {
	*bench

	node            *rig.Node
	blobs           *blob.Client
	content, buffer []byte
}

// contentOf returns bytes that share no page with those of another number.
func (s items) contentOf(number int) []byte {
	for at := 0; at < len(s.content); at += 4 * kib {
		binary.BigEndian.PutUint64(s.content[at:], uint64(number))
	}
	return s.content
}

func (s items) write(item, number int) {
	var err error
	if content := s.contentOf(number); item%4 == 0 {
		err = transfer(http.MethodPut, fmt.Sprintf("http://%s/shop/%d", s.node.Ingress(), item), content, nil)
	} else {
		_, err = s.blobs.Put(context.Background(), "shop", fmt.Sprint(item), bytes.NewReader(content), capability.PutOptions{})
	}
	if err != nil {
		s.Fatalf("write item %d: %v", item, err)
	}
}

func (s items) check(app string, item int) {
	var err error
	if item%4 == 0 {
		err = transfer(http.MethodGet, fmt.Sprintf("http://%s/%s/%d", s.node.Ingress(), app, item), nil, s.buffer)
	} else {
		err = readBlob(s.blobs, app, fmt.Sprint(item), s.buffer)
	}
	if err != nil || !bytes.Equal(s.buffer, s.contentOf(item)) {
		s.Fatalf("read item %d: other bytes, or an error: %v", item, err)
	}
}
