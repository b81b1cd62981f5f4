package main

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// sqlLarge measures what a large database costs a voter.
func sqlLarge(b *bench) {
	file := largeDatabase(b)
	c := withTable(b)
	var made any
	c.Any().JSON(&made, "provider", "update", "sql", "--set", fmt.Sprintf("quota=%dMiB", 2*b.databaseMiB))
	what := fmt.Sprintf("database of %d MiB: ", b.databaseMiB)

	memory := watchMemory(b, c)
	began := time.Now()
	mustSQL(b, c.Any(), "--load", "--yes", database, file)
	report(b, what+"`sql --load`", time.Since(began), 0, "")
	mustSQL(b, c.Any(), database, "SELECT sum(length(hex(v))) FROM items")
	markDatabase(b, c.Any(), 1)
	for _, n := range c.Nodes() {
		awaitCopy(b, n, n, 1)
	}
	report(b, what+"more memory (RSS) of a voter while it is loaded and read, at most", memory(), 200, "MiB")

	leader, follower := databaseLeader(b, c)
	follower.Kill()
	markDatabase(b, leader, 2)
	began = time.Now()
	follower.Restart()
	awaitCopy(b, leader, follower, 2)
	report(b, what+"restart of a killed voter until its copy is current", time.Since(began), 3*time.Second, "")

	for _, n := range c.Nodes() {
		n.Kill()
	}
	began = time.Now()
	for _, n := range c.Nodes() {
		n.Restart()
	}
	rig.Wait(b, "an answer", patience, func() error { return sql(leader, database, "SELECT length(v) FROM items WHERE id = 1") })
	report(b, what+"restart of 3 killed voters until a select succeeds", time.Since(began), 3*time.Second, "")

	c.WaitFormed(3)
	leader, follower = databaseLeader(b, c)
	fresh := c.Node("n4")
	fresh.Start("--join", leader.IP)
	c.WaitFormed(4)
	memory = watchMemory(b, c)
	began = time.Now()
	follower.Leave(time.Minute)
	for _, version := range []int{3, 4} { // the first mark may arrive with the beginning of the file
		markDatabase(b, leader, version)
		awaitCopy(b, leader, fresh, uint32(version))
	}
	report(b, what+"a voter leaves until a new one has a copy, with the wait for its return", time.Since(began), 0, "")
	report(b, what+"more memory (RSS) of a voter meanwhile, at most", memory(), 200, "MiB")
	if hashOfCopy(b, fresh) != hashOfCopy(b, leader) {
		b.Fatalf("the copy of %s differs from that of %s", fresh.Name, leader.Name)
	}
}

// largeDatabase returns the path of a database with random content.
func largeDatabase(b *bench) string {
	path := filepath.Join(b.TempDir(), "large.db")
	db, err := sqlite3.Open(path)
	if err != nil {
		b.Fatal(err)
	}
	// Four rows fill a page of 4 KiB.
	err = db.Exec(fmt.Sprintf(`PRAGMA journal_mode = OFF; CREATE TABLE items (id INTEGER PRIMARY KEY, v);
		WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up WHERE n < %d)
		INSERT INTO items SELECT n, randomblob(1000) FROM up`, b.databaseMiB*1024))
	if err = errors.Join(err, db.Close()); err != nil {
		b.Fatal(err)
	}
	return path
}

func mustSQL(b *bench, via *rig.Node, args ...string) {
	if err := sql(via, args...); err != nil {
		b.Fatal(err)
	}
}

// markDatabase writes a number into the header of the database.
func markDatabase(b *bench, via *rig.Node, version int) {
	rig.Wait(b, "a write", patience, func() error { return sql(via, database, fmt.Sprint("PRAGMA user_version = ", version)) })
}

// awaitCopy waits until a node's copy of the database has a mark. It keeps writing to another
// database, because an idle leader tells its followers of commits only every ten seconds.
func awaitCopy(b *bench, via, n *rig.Node, version uint32) {
	rig.Wait(b, "the copy of "+n.Name, 5*patience, func() error {
		if err := sql(via, "other", fmt.Sprint("PRAGMA user_version = ", rand.Int32())); err != nil {
			return err
		}
		file, err := openCopy(n)
		if err != nil {
			return err
		}
		defer file.Close()
		const userVersionAt = 60
		var got [4]byte
		if _, err := file.ReadAt(got[:], userVersionAt); err != nil {
			return err
		}
		return rig.Want("user_version", binary.BigEndian.Uint32(got[:]), version)
	})
}

func hashOfCopy(b *bench, n *rig.Node) string {
	file, err := openCopy(n)
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, file); err != nil {
		b.Fatal(err)
	}
	return string(hash.Sum(nil))
}

func openCopy(n *rig.Node) (*os.File, error) {
	paths, err := filepath.Glob(filepath.Join(n.DataDir, "databases", "*", "files", "sql."+database+".*.db"))
	if err != nil || len(paths) != 1 {
		return nil, errors.Join(fmt.Errorf("%s has the copies %q", n.Name, paths), err)
	}
	return os.Open(paths[0])
}

// watchMemory returns a function that returns the most that a node's memory has grown until then,
// in MiB.
func watchMemory(b *bench, c *rig.Cluster) func() float64 {
	before := map[*rig.Node]uint64{}
	for _, n := range c.Running() {
		before[n] = b.ownRSS(n)
	}
	stop, most := make(chan struct{}), make(chan float64, 1)
	b.Cleanup(func() { close(stop) })
	go func() {
		grown := 0.0
		for tick := time.Tick(20 * time.Millisecond); ; {
			select {
			case <-stop:
				most <- grown
				return
			case <-tick:
			}
			for n, first := range before {
				if now, err := withCompilers(n); err == nil { // it may have left
					grown = max(grown, (float64(now)-float64(first))/mib)
				}
			}
		}
	}()
	return func() float64 {
		stop <- struct{}{}
		return <-most
	}
}
