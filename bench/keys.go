package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const keysAtOnce = 1000

var keysBucket = &pb.Bucket{ProviderId: "kv", Name: "many"}

// manyKeys measures how long voters with many keys take to start, shortly before a snapshot is due.
func manyKeys(b *bench) {
	c := b.formed(3)
	conn, err := c.Any().Connect()
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	data := pb.NewDataServiceClient(conn)

	// The distance between two snapshots is the length of a full-grown log.
	var keys, logged, fullGrown int
	for snapshot := ""; keys < b.keys || fullGrown == 0 || logged < fullGrown-2*keysAtOnce; {
		addKeys(b, data)
		keys, logged = keys+keysAtOnce, logged+keysAtOnce
		if newest := newestSnapshotOfKeys(c.Nodes()[0]); newest != snapshot {
			if snapshot != "" {
				fullGrown = logged
			}
			snapshot, logged = newest, 0
		}
	}
	b.Logf("  %d keys, of which %d are in the log", keys, logged)

	for _, n := range c.Nodes() {
		n.Kill()
	}
	began := time.Now()
	for _, n := range c.Nodes() {
		n.Restart()
	}
	rig.Wait(b, "an answer", patience, func() error {
		conn, err := c.Any().Connect() // an older connection would wait before it dials again
		if err != nil {
			return err
		}
		defer conn.Close()
		req := &pb.CheckBucketsRequest{Buckets: []*pb.Bucket{keysBucket}}
		resp, err := pb.NewDataServiceClient(conn).CheckBuckets(context.Background(), req)
		if err != nil {
			return err
		}
		return rig.Want("buckets with keys", len(resp.GetInUse()), 1)
	})
	what := fmt.Sprintf("%d keys and a full-grown log: ", b.keys)
	report(b, what+"restart of 3 killed voters until a read succeeds", time.Since(began), 5*time.Second, "")
	var (
		cpu    time.Duration
		memory float64
	)
	for _, n := range c.Nodes() {
		cpu, memory = max(cpu, b.cpuTime(n)), max(memory, float64(b.rss(n))/mib)
	}
	report(b, what+"CPU time of a voter until then, at most", cpu, 0, "")
	report(b, what+"memory (RSS) of a voter then, at most", memory, 0, "MiB")
}

// addKeys writes random keys with values of 100 bytes.
func addKeys(b *bench, data pb.DataServiceClient) {
	r := &pb.KeyRange{Bucket: keysBucket, Last: true}
	for range keysAtOnce {
		r.Keys = append(r.Keys, &pb.StoredKey{Key: fmt.Sprintf("%016x", rand.Uint64()), Value: make([]byte, 100)})
	}
	slices.SortFunc(r.GetKeys(), func(a, b *pb.StoredKey) int { return strings.Compare(a.GetKey(), b.GetKey()) })
	rig.Wait(b, "a write of keys", patience, func() error {
		_, err := data.RestoreKeys(context.Background(), &pb.RestoreKeysRequest{Range: r, BackupId: "bench"})
		return err
	})
}

// newestSnapshotOfKeys returns the name of a snapshot as soon as a node has begun to write it.
func newestSnapshotOfKeys(n *rig.Node) string {
	paths, _ := filepath.Glob(filepath.Join(n.DataDir, "keys", "*", "snapshots", "*")) // the pattern is valid
	newest := ""
	for _, path := range paths {
		name := strings.TrimSuffix(filepath.Base(path), ".tmp")
		newest = max(newest, name[strings.LastIndexByte(name, '-')+1:]) // it ends with the time
	}
	return newest
}
