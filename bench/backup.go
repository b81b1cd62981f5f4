package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// backupInserts compares the rate of inserts with and without a backup. Without -against, both
// clusters keep the history of their databases.
func backupInserts(b *bench) {
	with, own, other := withTable(b), b.product, "only history"
	if b.against != "" {
		b.product, other = rig.NewProduct(b.against), "the version of -against"
	}
	without := withTable(b)
	b.product = own
	startBackup(b, with, "file://"+b.TempDir())
	var ratios []float64
	for turn := range turns {
		rate := map[*rig.Cluster]float64{}
		for n := range 2 {
			c := []*rig.Cluster{with, without}[(turn+n)%2]
			rate[c] = callsPerSecond(insertMany(b, c))
			awaitBackup(b, with) // its work must not slow the other cluster
		}
		ratios = append(ratios, rate[with]/rate[without])
	}
	ratio := slices.Sorted(slices.Values(ratios))[len(ratios)/2]
	b.add(row{
		what: "64 guests inserting with history and a backup, compared to " + other, result: show(ratio, "times"),
		target: "≥ 0.90 times", missed: ratio < 0.9,
	})
}

func insertMany(b *bench, c *rig.Cluster) []loaded {
	return query(b, c, "sql", []string{"--count", strconv.Itoa(manyWriters)}, "insert", strconv.Itoa(loadSeconds))
}

// startBackup starts a backup, waits until it is complete, and returns its key.
func startBackup(b *bench, c *rig.Cluster, url string) string {
	var started struct{ Key string }
	c.Any().JSON(&started, "backup", "start", url)
	awaitBackup(b, c)
	return started.Key
}

func backups(b *bench, c *rig.Cluster) (_ pb.BackupServiceClient, hangUp func()) {
	conn, err := c.Leader().Connect()
	if err != nil {
		b.Fatal(err)
	}
	return pb.NewBackupServiceClient(conn), func() { _ = conn.Close() }
}

// awaitBackup waits until the backup has all commits.
func awaitBackup(b *bench, c *rig.Cluster) {
	client, hangUp := backups(b, c)
	defer hangUp()
	rig.Wait(b, "the backup", 10*patience, func() error {
		resp, err := client.FlushBackup(context.Background(), &pb.FlushBackupRequest{})
		return errors.Join(err, rig.Want("the error", resp.GetStatus().GetError(), ""))
	})
}

// watchLag returns a function that returns, for each moment until then, how long it took until the
// backup had the commits of that moment.
func watchLag(b *bench, c *rig.Cluster) func() []time.Duration {
	client, hangUp := backups(b, c)
	ctx, cancel := context.WithCancel(context.Background())
	b.Cleanup(cancel)
	stop, result := make(chan struct{}), make(chan []time.Duration, 1)
	go func() {
		defer hangUp()
		var waiting []time.Time
		var lags []time.Duration
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil && (stop != nil || len(waiting) > 0); {
			select {
			case <-stop:
				stop = nil
			case at := <-tick:
				if stop != nil {
					waiting = append(waiting, at)
				}
			}
			resp, _ := client.GetBackupStatus(ctx, &pb.GetBackupStatusRequest{}) // a failure counts as waiting
			for len(waiting) > 0 && waiting[0].Before(resp.GetStatus().GetGoodAt().AsTime()) {
				lags, waiting = append(lags, time.Since(waiting[0])), waiting[1:]
			}
		}
		result <- lags
	}()
	end := stop
	return func() []time.Duration {
		close(end)
		select {
		case lags := <-result:
			return lags
		case <-time.After(patience):
			b.Fatalf("the backup is more than %s behind", patience)
			return nil
		}
	}
}

// mostOnThree is the size in MiB of the largest database that three voters load. They share one
// disk, and need eight times as much.
const mostOnThree = 4096

// backupRestore backs up a large database with many later commits to a directory, and restores it.
func backupRestore(b *bench) {
	file, url := largeDatabase(b), "file://"+b.TempDir()
	voters := 3
	if b.databaseMiB > mostOnThree {
		voters = 1
	}
	c := b.formed(voters)
	rig.Wait(b, "the table", time.Minute, func() error { return createItems(c) })
	c.Any().JSON(new(any), "provider", "update", "sql", "--set", fmt.Sprintf("quota=%dMiB", 2*b.databaseMiB+b.commits/1000+100))
	mustSQL(b, c.Any(), "--load", "--yes", database, file)
	memory, began := watchMemory(b, c), time.Now()
	key := startBackup(b, c, url)
	what := fmt.Sprintf("%d MiB", b.databaseMiB)
	report(b, "first backup of "+what, time.Since(began), 0, "")
	report(b, "more memory (RSS) of a voter meanwhile, at most", memory(), 200, "MiB")

	lags, commits := watchLag(b, c), 0
	for commits < b.commits {
		for _, one := range insertMany(b, c) {
			commits += one.calls
		}
	}
	report(b, "commit until it is in the backup, with 64 guests inserting, p99", quantile(lags(), 0.99), 10*time.Second, "")
	for _, n := range c.Nodes() {
		n.Kill()
		remove(b, n.DataDir)
	}

	what += fmt.Sprintf(" with %d later commits", commits)
	began = time.Now()
	inspect := exec.Command(b.product.Client, "operator", "snapshot", "inspect", "--backup-key", key, url)
	if said, err := inspect.CombinedOutput(); err != nil {
		b.Fatalf("inspect: %v: %s", err, said)
	}
	toFile := time.Since(began)
	report(b, "restore of "+what+" to a checked file (`operator snapshot inspect`)", toFile, time.Minute, "")
	if took := inLitestream(b, file, commits); took > 0 {
		report(b, "the same data, `litestream restore` with a quick check", took, 0, "")
		report(b, "restore to a checked file, compared to Litestream", float64(toFile)/float64(took), 1, "times")
	}
	remove(b, file)
	bootstrap(b, url, key, b.databaseMiB*1024+commits)
}

// remove makes room on the disk.
func remove(b *bench, path string) {
	if err := os.RemoveAll(path); err != nil {
		b.Fatal(err)
	}
}

// bootstrap measures a new node until it serves the rows of a backup.
func bootstrap(b *bench, url, key string, rows int) {
	empty := b.formed(1).Any()
	idle := b.ownRSS(empty)
	empty.Kill()
	n := b.product.New(b).Node("new")
	began, most := time.Now(), idle
	n.Start("--bootstrap-from", url, "--backup-key", key, "--join-token", "")
	rig.Wait(b, "the restore", 20*patience, func() error {
		most = max(most, b.rss(n))
		return rig.Want("its end", strings.Contains(n.Log(), "restored the snapshot"), true)
	})
	took := time.Since(began)
	var found struct{ Rows [][]int }
	if n.JSON(&found, "sql", database, "SELECT max(id) FROM items"); found.Rows[0][0] != rows {
		b.Fatalf("%d of %d rows were restored", found.Rows[0][0], rows)
	}
	report(b, "`agent --bootstrap-from` with that backup, until it serves the rows", took, time.Minute, "")
	report(b, "more memory (RSS) than an empty node meanwhile, at most", float64(most-idle)/mib, 200, "MiB")
}
