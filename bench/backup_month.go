package main

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// backupMonth backs up a database of which a hundredth is overwritten each day. Its node has days
// of a minute. It runs for one more day, so that the second base counts.
func backupMonth(b *bench) {
	const days, commitsPerDay = 31, 15
	product, err := rig.BuildWithShortDays(b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	c, file, dir, rows := product.Form(b, 1), largeDatabase(b), b.TempDir(), b.databaseMiB*1024
	rig.Wait(b, "the table", time.Minute, func() error { return createItems(c) })
	c.Any().JSON(new(any), "provider", "update", "sql", "--set", fmt.Sprintf("quota=%dMiB", 2*b.databaseMiB))
	mustSQL(b, c.Any(), "--load", "--yes", database, file)
	remove(b, file)
	key, began := startBackup(b, c, "file://"+dir), time.Now()
	var uploaded, stored int64
	seen := map[string]int64{}
	for n := 1; n <= days*commitsPerDay; n++ {
		<-time.After(time.Until(began.Add(time.Duration(n) * time.Minute / commitsPerDay)))
		mustSQL(b, c.Any(), database, fmt.Sprintf("UPDATE items SET v = randomblob(1000) WHERE id IN "+
			"(SELECT 1 + abs(random()) %% %d FROM generate_series(0, %d))", rows, rows/100/commitsPerDay))
		if n%commitsPerDay == 0 {
			stored = max(stored, sizeOfBackup(b, dir, seen))
		}
	}
	rig.Wait(b, "the second base", 10*patience, func() error {
		bases, err := filepath.Glob(filepath.Join(dir, "*", "base", "*.end-*"))
		return errors.Join(err, rig.Want("its end", len(bases) > 1, true))
	})
	c.Any().JSON(new(any), "backup", "verify", "--backup-key", key)
	stored = max(stored, sizeOfBackup(b, dir, seen))
	for _, size := range seen {
		uploaded += size
	}
	what, size := fmt.Sprintf("%d days of a database of %d MiB that changes 1 %% a day", days, b.databaseMiB), b.databaseMiB*mib
	report(b, what+": uploaded, compared to its size", float64(uploaded)/float64(size), 3, "times")
	report(b, what+": stored, at most", float64(stored)/float64(size), 3, "times")
}

// sizeOfBackup returns the size of all files in a directory, and notes that of each one.
func sizeOfBackup(b *bench, dir string, seen map[string]int64) (sum int64) {
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // it was renamed or pruned
			return nil
		}
		if err == nil && !info.IsDir() {
			seen[path], sum = info.Size(), sum+info.Size()
		}
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	return sum
}
