// Album is an app whose rows name blobs, keys and files. It stores them before the row, and deletes
// them after it.
package main

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	_ "github.com/ncruces/go-sqlite3/driver"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
)

var (
	db    *sql.DB
	keys  = wasmatrix.KV("kv")
	blobs = wasmatrix.Blobs("blob")
	mu    sync.Mutex // a slot has one writer
)

func main() {
	db, _ = sql.Open("sqlite3", "/data/album.db")
	if _, err := db.Exec("CREATE TABLE IF NOT EXISTS photos (slot TEXT PRIMARY KEY, name TEXT)"); err != nil {
		log.Fatal(err)
	}
	for verb, do := range map[string]func(slot string) (string, error){"put": put, "drop": drop, "audit": audit} {
		http.HandleFunc("/{app}/"+verb+"/{slot}", func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			answer, err := do(r.PathValue("slot"))
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
			fmt.Fprint(w, answer)
		})
	}
	log.Fatal(http.ListenAndServe(":3000", nil))
}

// contentOf is large enough for a file to need a blob, for every other name.
func contentOf(name string) string { return strings.Repeat(name, 1+1000*int(name[len(name)-1]%2)) }

// put gives a slot a new photo. It also overwrites the slot's own blob, key and file. Names ascend.
func put(slot string) (string, error) {
	name := fmt.Sprint(time.Now().UnixNano(), rand.Text())
	if err := errors.Join(store(name, contentOf(name)), store(slot, name)); err != nil {
		return "", err
	}
	return name, change(slot, "REPLACE INTO photos VALUES (?, '"+name+"')")
}

func drop(slot string) (string, error) { return "", change(slot, "DELETE FROM photos WHERE slot = ?") }

func store(name, content string) error {
	_, errBlob := blobs.Put(name, strings.NewReader(content), nil)
	_, errKey := keys.Set(name, []byte(content))
	return errors.Join(errBlob, errKey, os.WriteFile("/data/new", []byte(content), 0o600), os.Rename("/data/new", "/data/"+name))
}

func change(slot, statement string) error {
	var old string
	if err := db.QueryRow("SELECT coalesce(max(name), '') FROM photos WHERE slot = ?", slot).Scan(&old); err != nil {
		return err
	}
	if _, err := db.Exec(statement, slot); err != nil || old == "" {
		return err
	}
	_, errKey := keys.Delete(old)
	return errors.Join(errKey, blobs.Delete(old), os.Remove("/data/"+old))
}

// audit returns the rows, and an error for each name that leads nowhere or to older content.
func audit(string) (rows string, err error) {
	err = db.QueryRow("SELECT coalesce(group_concat(slot || '=' || name, ' ' ORDER BY slot), '') FROM photos").Scan(&rows)
	file := func(name string) ([]byte, error) { return os.ReadFile("/data/" + name) }
	for row := range strings.FieldsSeq(rows) {
		slot, name, _ := strings.Cut(row, "=")
		for kind, read := range map[string]func(string) ([]byte, error){"blob": blobs.ReadFile, "key": keys.Get, "file": file} {
			content, errContent := read(name)
			newest, errNewest := read(slot)
			if string(content) != contentOf(name) || string(newest) < name {
				err = errors.Join(err, fmt.Errorf("the %s of %s is wrong", kind, row), errContent, errNewest)
			}
		}
	}
	return rows, err
}
