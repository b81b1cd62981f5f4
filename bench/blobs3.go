package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// seaweedURL returns a new place in the server of scripts/with-seaweedfs.sh. Without that server,
// it reports a measurement as absent, and returns "".
func seaweedURL(b *bench, what string) string {
	endpoint := os.Getenv("WASMATRIX_TEST_S3")
	if endpoint == "" {
		reportAbsent(b, what, "needs scripts/with-seaweedfs.sh", errors.New("WASMATRIX_TEST_S3 is not set"))
		return ""
	}
	return "s3://key-id:very-secret@backups/" + rand.Text() + "?region=us-east-1&endpoint=" + endpoint
}

// cachedBlobs reads from two clusters in turns. One has its contents in S3.
func cachedBlobs(b *bench) {
	url := seaweedURL(b, "reading a cached blob")
	if url == "" {
		return
	}
	nodes, sizes := []*rig.Node{b.formed(3).Leader(), b.formed(3).Leader()}, []int64{10_000, downloadBytes}
	var clients []*blob.Client
	for _, n := range nodes {
		client := blobClient(b, n)
		for _, size := range sizes {
			rig.Wait(b, "the upload", patience, func() error {
				_, err := client.Put(context.Background(), "bench", fmt.Sprint(size), newNoise(size), capability.PutOptions{})
				return err
			})
		}
		clients = append(clients, client)
	}
	nodes[1].JSON(new(any), "blob", "move", url)
	for _, size := range sizes {
		buffer, took := make([]byte, size), [2][]time.Duration{}
		for round := range 2 * min(2001, downloadRounds*downloadBytes/size) {
			began := time.Now()
			if err := readBlob(clients[round%2], "bench", fmt.Sprint(size), buffer); err != nil {
				b.Fatal(err)
			}
			took[round%2] = append(took[round%2], time.Since(began))
		}
		report(b, fmt.Sprintf("reading a cached blob of %d kB, compared to contents on the disks", size/1000),
			float64(quantile(took[1], 0.5))/float64(quantile(took[0], 0.5)), 1.1, "times")
	}
}

func readBlob(client *blob.Client, bucket, key string, into []byte) error {
	open, err := client.Open(context.Background(), bucket, key)
	if err != nil {
		return err
	}
	defer open.Close()
	_, err = io.ReadFull(open, into)
	return err
}
