package main

import (
	"database/sql"
	"os"
	"strings"
)

// withWord opens a file of SQLite, and adds a row unless word is empty.
func withWord(file, word string) *sql.DB {
	opened := must(sql.Open("sqlite3", file))
	if word != "" {
		must(opened.Exec("CREATE TABLE IF NOT EXISTS words (word)"))
		must(opened.Exec("INSERT INTO words VALUES (?)", word))
	}
	return opened
}

func wordsIn(file string) any {
	opened := withWord(file, "")
	defer opened.Close()
	return value(opened, "SELECT group_concat(word) FROM words")
}

func init() {
	same("database-vacuum-into", func() string {
		d := newDir()
		opened := withWord(d+"a.db", "kept")
		defer opened.Close()
		must(opened.Exec("INSERT INTO words VALUES (?)", strings.Repeat("deleted", 9000)))
		must(opened.Exec("DELETE FROM words WHERE rowid > 1"))
		must(opened.Exec("VACUUM INTO ?", d+"copy.db"))
		content := get(d + "copy.db")
		return say(len(content), strings.Count(content, "deleted"), wordsIn("file:"+d+"copy.db?mode=ro"))
	})
	same("database-after-link", func() string {
		d := newDir()
		return say(os.MkdirAll(d+"releases/7", 0o700), os.Symlink("releases/7", d+"current"),
			withWord(d+"current/../a.db", "inner").Close(), wordsIn(d+"releases/a.db"), get(d+"a.db"))
	})
	same("database-restore", func() string {
		d := newDir()
		opened := withWord(d+"a.db", "saved")
		must(opened.Exec("VACUUM INTO ?", d+"backup"))
		must(opened.Exec("INSERT INTO words VALUES ('later')"))
		tx := must(opened.Begin())
		return say(os.Rename(d+"a.db", d+"old.db"), os.Rename(d+"backup", d+"a.db"), tx.Commit(), opened.Close(),
			wordsIn(d+"a.db"), wordsIn(d+"old.db"))
	})
	same("database-copy-over", func() string {
		d := newDir()
		return say(withWord(d+"a.db", "a").Close(), withWord(d+"b.db", "b").Close(), wordsIn(put(d+"a.db", get(d+"b.db"))))
	})
	same("database-directory", func() string {
		d, other := newDir(), newDir()+"moved"
		return say(withWord(d+"a.db", "old").Close(), os.Rename(d, other), wordsIn(other+"/a.db"), os.RemoveAll(other),
			os.Mkdir(other, 0o777), withWord(other+"/a.db", "new").Close(), wordsIn(other+"/a.db"))
	})
}
