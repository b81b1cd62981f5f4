package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/mattn/go-sqlite3"
	"go.etcd.io/bbolt"
)

// addChecks adds the paths with which tests compare the program with a native one.
func addChecks() {
	on("/publish", func(text string) any {
		count := 0
		for _, send := range hub.Range {
			send.(func(string))(text)
			count++
		}
		return count
	})
	on("/listeners", func(string) any {
		count := 0
		for range hub.Range {
			count++
		}
		return count
	})
	on("/panic", func(string) any { panic("on purpose") })
	on("/hang", func(string) any {
		for {
		}
	})
	on("/tally", tally)
	on("/bolt", func(string) any {
		return say(errOf(bbolt.Open("bolt", 0o600, &bbolt.Options{Timeout: time.Millisecond})))
	})
	on("/compute", compute)
	on("/frames", largeFrames)
	on("/restart", restart)
	on("/drivers", drivers)
	on("/names", func(address string) any { return fmt.Sprint(net.LookupAddr(address)) })
	on("/mx", func(domain string) any { return fmt.Sprint(net.LookupMX(domain)) })
	on("/dial", func(address string) any {
		c, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		defer c.Close()
		io.WriteString(c, "GET / HTTP/1.0\r\n\r\n")
		return must(string(must(io.ReadAll(c))), c.(*net.TCPConn).SetKeepAlive(true))
	})
	http.HandleFunc("/fetch", fetch)
	http.HandleFunc("/sql", func(w http.ResponseWriter, r *http.Request) {
		var v any
		fmt.Println("the statement begins")
		err := db.QueryRowContext(r.Context(), r.FormValue("v")).Scan(&v)
		fmt.Println("the statement has ended; canceled:", errors.Is(err, context.Canceled))
		fmt.Fprint(w, v, " ", err)
	})
	http.Handle("GET /files/", http.StripPrefix("/files", http.FileServer(http.Dir("."))))
	http.HandleFunc("POST /files/{name}", func(w http.ResponseWriter, r *http.Request) {
		f := must(os.Create(r.PathValue("name")))
		n, err := io.Copy(f, r.Body)
		fmt.Fprint(w, n, " ", errors.Join(err, f.Sync(), f.Close()))
	})
}

// restart runs the program again, as another version.
func restart(version string) any {
	os.Setenv("VERSION", version)
	go func() { panic(syscall.Exec(must(os.Executable()), os.Args, os.Environ())) }()
	return "restarts"
}

// tally counts its calls in a file, and returns the number of the copy and the count.
func tally(string) any {
	defer alone()()
	before, _ := os.ReadFile("tally")
	time.Sleep(5 * time.Millisecond)
	must(0, os.WriteFile("tally", append(before, '|'), 0o600))
	return say(os.Getenv("WASMATRIX_COPY"), len(before)+1)
}

// compute never waits, and ends only when another goroutine has got the result of a query.
func compute(string) any {
	var done atomic.Bool
	go func() { done.Store(value(db, "SELECT 1") != nil) }()
	for !done.Load() {
		fibonacci(20)
	}
	return "preempted"
}

func fibonacci(n int) int {
	if n < 2 {
		return n
	}
	return fibonacci(n-1) + fibonacci(n-2)
}

// fetch gets a URL with a dialer that refuses port 1.
func fetch(w http.ResponseWriter, r *http.Request) {
	dialer := net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		if _, port, _ := net.SplitHostPort(address); port == "1" {
			return errors.New("the dialer refuses " + address)
		}
		return nil
	}}
	client := http.Client{Transport: &http.Transport{DialContext: dialer.DialContext}}
	request := must(http.NewRequestWithContext(r.Context(), http.MethodGet, r.FormValue("v"), nil))
	request.Header.Set("Connection", "close") // as Miniflux does
	resp, err := client.Do(request)
	if err != nil {
		fmt.Fprint(w, err)
		return
	}
	defer resp.Body.Close()
	io.Copy(w, resp.Body)
}

func init() {
	sql.Register("extended", &sqlite3.SQLiteDriver{ConnectHook: func(c *sqlite3.SQLiteConn) error {
		return c.RegisterFunc("regexp", regexp.MatchString, true)
	}})
}

// drivers describes what SQLite does with a new database.
func drivers(name string) any {
	other := must(sql.Open("extended", name+"?_loc=Asia/Tokyo"))
	defer other.Close()
	must(other.Exec("CREATE TABLE notes (at DATETIME, done BOOLEAN, owner REFERENCES missing)"))
	tx := must(other.Begin())
	must(tx.Exec(`INSERT INTO notes VALUES (?, 'abc' REGEXP 'b', "ada")`, time.Date(2026, 3, 1, 0, 0, 0, 0, time.FixedZone("", 3600))))
	must(0, errors.Join(tx.Commit(), os.RemoveAll("copy")))
	must(other.Exec("VACUUM INTO ?", "copy"))
	return fmt.Sprintln(value(other, "SELECT at FROM notes"), value(other, "SELECT at || '' FROM notes"),
		value(other, "SELECT done FROM notes WHERE owner REGEXP '^a'"), len(must(os.ReadFile("copy"))), value(other, "SELECT '' REGEXP '('"))
}
