package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

const (
	uploadBytes  = 100 * mib
	uploadRounds = 5
)

// noise repeats a random block without end.
type noise struct {
	block []byte
	at    int
}

func newNoise(size int64) io.Reader {
	n := &noise{block: make([]byte, mib)}
	_, _ = rand.Read(n.block) // never fails
	return io.LimitReader(n, size)
}

func (n *noise) Read(p []byte) (int, error) {
	read := copy(p, n.block[n.at:])
	n.at = (n.at + read) % len(n.block)
	return read, nil
}

// uploader returns a function that uploads a new content to a node, and returns how long that took.
func uploader(b *bench, n *rig.Node) func(size int64) time.Duration {
	client := blobClient(b, n)
	put := func(size int64) error {
		_, err := client.Put(context.Background(), "bench", "upload", newNoise(size), capability.PutOptions{Size: &size})
		return err
	}
	rig.Wait(b, "the first upload", time.Minute, func() error { return put(1) })
	return func(size int64) time.Duration {
		began := time.Now()
		if err := put(size); err != nil {
			b.Fatal(err)
		}
		return time.Since(began)
	}
}

// writeThreeCopies writes and syncs three files at once, and returns how long that took.
func writeThreeCopies(b *bench, dir string, size int64) time.Duration {
	var writes errgroup.Group
	began := time.Now()
	for n := range 3 {
		writes.Go(func() error {
			f, err := os.Create(filepath.Join(dir, strconv.Itoa(n)))
			if err != nil {
				return err
			}
			_, err = io.CopyBuffer(struct{ io.Writer }{f}, newNoise(size), make([]byte, blob.PieceSize))
			return errors.Join(err, f.Sync(), f.Close())
		})
	}
	if err := writes.Wait(); err != nil {
		b.Fatal(err)
	}
	return time.Since(began)
}

// blobUpload compares uploads to three voters with what their disk can do.
func blobUpload(b *bench) {
	upload := uploader(b, b.formed(3).Any())
	var ours, disk, small []time.Duration
	for range uploadRounds {
		disk, ours = append(disk, writeThreeCopies(b, b.TempDir(), uploadBytes)), append(ours, upload(uploadBytes))
	}
	for range 100 {
		small = append(small, upload(10*kib))
	}
	rate := func(took []time.Duration) float64 { return uploadBytes / mib / slices.Min(took).Seconds() }
	report(b, "upload of 100 MiB, best of 5", rate(ours), 0, "MiB/s")
	report(b, "writing and syncing three copies", rate(disk), 0, "MiB/s")
	ratio := rate(ours) / rate(disk)
	b.add(row{what: "upload, compared to that", result: show(ratio, "times"), target: "≥ 0.50 times", missed: ratio < 0.5})
	report(b, "upload of 10 KiB, p50", quantile(small, 0.5), 0, "")
}

// blobMemory measures the memory of three voters during a large upload.
func blobMemory(b *bench) {
	c := b.formed(3)
	upload := uploader(b, c.Any())
	memory := watchMemory(b, c)
	took := upload(int64(b.blobMiB) * mib)
	report(b, fmt.Sprintf("upload of %d MiB", b.blobMiB), took, 0, "")
	report(b, "more memory (RSS) of a node meanwhile, at most", memory(), 100, "MiB")
}

func blobClient(b *bench, n *rig.Node) *blob.Client {
	conn, err := n.Connect()
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	nodes := []pb.BlobServiceClient{pb.NewBlobServiceClient(conn)}
	return &blob.Client{ProviderID: capability.TypeBlob, Timeout: patience, Nodes: func() []pb.BlobServiceClient { return nodes }}
}
