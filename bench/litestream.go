package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// inLitestream replicates a database with Litestream while it gets more commits, and returns how
// long the restore takes. It returns 0 if Litestream isn't installed.
func inLitestream(b *bench, file string, commits int) time.Duration {
	if _, err := exec.LookPath("litestream"); err != nil {
		b.Logf("  without Litestream: %v; `go install github.com/benbjohnson/litestream/cmd/litestream@v0.5.18` installs it", err)
		return 0
	}
	must := func(err error) {
		if err != nil {
			b.Fatalf("Litestream: %v", err)
		}
	}
	db, err := sqlite3.Open(file)
	must(err)
	defer db.Close()
	must(db.Exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF; PRAGMA busy_timeout = 600000"))
	dir := b.TempDir()
	defer remove(b, dir)
	replica, restored := filepath.Join(dir, "replica"), filepath.Join(dir, "restored.db")
	replicate := exec.Command("litestream", "replicate", file, "file://"+replica)
	replicate.Stderr = os.Stderr
	must(replicate.Start())
	b.Cleanup(func() {
		_ = replicate.Process.Kill() // it has usually ended
		_ = replicate.Wait()
	})
	rig.Wait(b, "Litestream's first copy", 10*patience, func() error {
		copies, err := filepath.Glob(filepath.Join(replica, "ltx", "*", "*.ltx"))
		return errors.Join(err, rig.Want("a copy", len(copies) > 0, true))
	})
	insert := fmt.Sprintf("INSERT INTO items (v) VALUES ('%s')", strings.Repeat("x", querierValue))
	for range commits {
		must(db.Exec(insert))
	}
	must(replicate.Process.Signal(os.Interrupt)) // it copies the rest first
	must(replicate.Wait())

	began := time.Now()
	runIn(b, dir, "litestream", "restore", "-integrity-check", "quick", "-o", restored, "file://"+replica)
	took := time.Since(began)
	must(db.Exec(fmt.Sprintf("ATTACH '%s' AS restored", restored)))
	missing, _, err := db.Prepare("SELECT (SELECT max(id) FROM main.items) - max(id) FROM restored.items")
	must(err)
	defer missing.Close()
	if !missing.Step() || missing.ColumnInt(0) != 0 {
		b.Fatalf("Litestream has lost %d rows: %v", missing.ColumnInt(0), missing.Err())
	}
	return took
}

// querierValue is the length of the text that testdata/querier.c inserts.
const querierValue = 255
