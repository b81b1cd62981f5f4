package main

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"syscall"
)

// alone waits for a lock that counts for all copies of the process.
func alone() (unlock func() error) {
	f := must(os.OpenFile("lock", os.O_RDWR|os.O_CREATE, 0o600))
	must(0, syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
	return f.Close
}

// shelf answers the orders of a storm's clerks: lines of STORE VERB NAME VALUE. The store synced
// has files. The store named has files that are only closed, and then rows that name them.
func shelf(w http.ResponseWriter, r *http.Request) {
	orders, answers := must(io.ReadAll(r.Body)), ""
	defer alone()()
	for line := range strings.Lines(string(orders)) {
		words := strings.Fields(line)
		answer, err := obey(words[0]+" "+words[1], words[2], words[3])
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		answers += answer + "\n"
	}
	io.WriteString(w, answers)
}

func obey(order, name, text string) (_ string, err error) {
	content := bytes.Repeat([]byte(text), 1<<(text[0]%5*4+1)) // from a row to two blobs
	switch order {
	case "synced put":
		return "", save(name, content)
	case "named put":
		if err = os.WriteFile(name, content, 0o600); err == nil {
			_, err = db.Exec("INSERT INTO items VALUES (?, ?)", name, text)
		}
		return "", err
	case "synced remove", "named remove":
		if _, err := db.Exec("DELETE FROM items WHERE name = ?", name); err != nil {
			return "", err
		}
		return "", errors.Join(os.RemoveAll(name), syncDirectory())
	case "named get":
		if err := db.QueryRow("SELECT value FROM items WHERE name = ?", name).Scan(&text); errors.Is(err, sql.ErrNoRows) {
			return "", nil
		} else if err != nil {
			return "", err
		}
	}
	switch stored, err := os.ReadFile(name); {
	case errors.Is(err, fs.ErrNotExist) && order == "named get":
		return "a row without its file", nil
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case !bytes.Equal(stored, content):
		return fmt.Sprint(len(stored), " other bytes"), err
	}
	return text, nil
}

// save replaces a file as a whole.
func save(name string, content []byte) error {
	f, err := os.CreateTemp(".", "new")
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write(content); err != nil {
		return err
	}
	return errors.Join(os.Rename(f.Name(), name), f.Sync()) // a volume keeps the order
}

func syncDirectory() error {
	dir := must(os.Open("."))
	return errors.Join(dir.Sync(), dir.Close())
}
