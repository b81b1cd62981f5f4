package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// journalCost runs the agent's benchmark of a start with and without a journal, and measures how
// long this machine's disk takes for a sync.
func journalCost(b *bench) {
	start := b.goBench("agent", "^BenchmarkStart$", "500x")
	without, with := b.metric(start, "Start/NoJournal p50-ns"), b.metric(start, "Start/Journal p50-ns")
	report(b, "start on an agent without a journal, p50", time.Duration(without), 0, "")
	report(b, "additional time with a journal, p50", time.Duration(with-without), 0, "")
	report(b, "write and sync on this machine's disk, p50", syncTime(b, b.TempDir()), 0, "")
}

// slowJournal compares starts with journals in memory and on a simulated disk that needs 1 ms for a
// sync.
func slowJournal(b *bench) {
	memory, slow := inMemory(b), slowDiskOf(b, time.Millisecond)
	var none, some []time.Duration
	for n := range 3 { // alternate, because the machine's speed varies
		turn := fmt.Sprint(n)
		none = append(none, startsOn(b, filepath.Join(memory, turn))...)
		some = append(some, startsOn(b, filepath.Join(slow, turn))...)
	}
	report(b, "write and sync on a simulated disk, p50", syncTime(b, slow), 0, "")
	report(b, "start a cached module with data in memory, p50", quantile(none, 0.5), 0, "")
	report(b, "additional time with data on simulated disks, p50", quantile(some, 0.5)-quantile(none, 0.5), time.Millisecond, "")
}

// startsOn measures starts through a follower, in a cluster that stores its data in dir.
func startsOn(b *bench, dir string) []time.Duration {
	hosts := make([]rig.Host, 3)
	for i := range hosts {
		hosts[i].DataDir = filepath.Join(dir, fmt.Sprint(i))
		if err := os.MkdirAll(hosts[i].DataDir, 0o700); err != nil {
			b.Fatal(err)
		}
	}
	c := b.product.FormOn(b, hosts)
	b.threeVoters(c)
	hash := b.warm(c, b.small())
	client := b.dial(c.Followers()[0])
	var took []time.Duration
	for range 300 {
		began := time.Now()
		b.start(client, hash, 1)
		took = append(took, time.Since(began))
		settle(5 * time.Millisecond) // let background writes finish
	}
	for _, n := range c.Nodes() {
		n.Kill()
	}
	return took
}

// syncTime returns how long it takes to append a small record to a file in dir and sync it.
func syncTime(b *bench, dir string) time.Duration {
	file, err := os.Create(filepath.Join(dir, "sync"))
	if err != nil {
		b.Fatal(err)
	}
	var took []time.Duration
	for range 200 {
		began := time.Now()
		_, err := file.Write(make([]byte, 512))
		if err := errors.Join(err, file.Sync()); err != nil {
			b.Fatal(fmt.Errorf("sync: %w", err))
		}
		took = append(took, time.Since(began))
		settle(2 * time.Millisecond) // starts don't follow each other immediately, either
	}
	if err := file.Close(); err != nil {
		b.Fatal(err)
	}
	return quantile(took, 0.5)
}

// inMemory returns a directory in memory that is deleted after the measurement.
func inMemory(b *bench) string {
	dir, err := os.MkdirTemp("/dev/shm", "wasmatrix-bench-")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
