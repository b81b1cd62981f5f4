package main

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
)

// migrate applies the migrations that a database on your machine lacks. SQLite's user_version
// counts those that have run.
func migrate(db *sql.DB) error {
	files, err := filepath.Glob("migrations/*.sql")
	if err != nil {
		return err
	}
	var done int
	if err := db.QueryRow("PRAGMA user_version").Scan(&done); err != nil {
		return err
	}
	for ; done < len(files); done++ {
		statements, err := os.ReadFile(files[done])
		if err != nil {
			return err
		}
		script := fmt.Sprintf("BEGIN; %s\n; PRAGMA user_version = %d; COMMIT", statements, done+1)
		if _, err := db.Exec(script); err != nil {
			return fmt.Errorf("apply %s: %w", files[done], err)
		}
	}
	return nil
}
