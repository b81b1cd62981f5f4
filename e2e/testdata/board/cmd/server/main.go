// Server does what ordinary servers do.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"example.com/board/store"
)

type key struct{}

var visits int

func main() {
	if os.Getenv("BROKEN") != "" {
		log.Fatal("the configuration is wrong")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	go func() { log.Fatal(http.ListenAndServe("localhost:6060", http.NotFoundHandler())) }()
	server := &http.Server{
		Addr: "localhost:3000", Handler: routes(),
		BaseContext: func(net.Listener) context.Context { return context.WithValue(ctx, key{}, "base") },
	}
	go func() { log.Fatal(server.ListenAndServe()) }()
	<-ctx.Done()
}

func routes() http.Handler {
	mux := http.NewServeMux()
	handle := func(path string, answer func(r *http.Request, arg string) (any, error)) {
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			result, err := answer(r, r.FormValue("q"))
			if err != nil {
				result = err
			}
			fmt.Fprint(w, result)
		})
	}
	handle("/visits", func(r *http.Request, _ string) (any, error) {
		visits++
		return fmt.Sprint(r.Context().Value(key{}), " ", visits > 1), nil
	})
	handle("/zone", func(_ *http.Request, name string) (any, error) { return time.LoadLocation(name) })
	handle("/stored-time", func(*http.Request, string) (text any, _ error) {
		err := store.Mattn.QueryRow("SELECT ?", time.Unix(0, 0)).Scan(&text)
		return text, err
	})
	handle("/mattn", func(r *http.Request, title string) (any, error) {
		_, err := store.Mattn.Exec("INSERT INTO posts VALUES (?, nullif(?, ''))", title, r.FormValue("parent"), "surplus")
		return store.Describe(err), nil
	})
	handle("/modernc", func(r *http.Request, title string) (any, error) {
		insert, err := store.Modernc.Prepare("INSERT INTO posts VALUES (?, nullif(?, ''))")
		if err == nil {
			_, err = insert.Exec(title, r.FormValue("parent"))
		}
		return store.Describe(err), nil
	})
	handle("/second", func(*http.Request, string) (any, error) {
		db, err := sql.Open("sqlite", "cache.db")
		if err != nil {
			return nil, err
		}
		defer db.Close()
		return "opened", db.Ping()
	})
	handle("/lock", func(*http.Request, string) (any, error) { return "locked", syscall.Flock(0, syscall.LOCK_EX) })
	handle("/upload", func(_ *http.Request, name string) (any, error) { return "saved", os.WriteFile(name, nil, 0o600) })
	mux.HandleFunc("/slow", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "begun")
		http.NewResponseController(w).Flush()
		for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			if _, err := fmt.Fprintln(w, "waiting"); err != nil || http.NewResponseController(w).Flush() != nil {
				break // the client has left
			}
		}
		time.Sleep(100 * time.Millisecond)
		store.Mattn.Exec("INSERT INTO posts (title) VALUES ('finished')")
	})
	handle("/get", func(_ *http.Request, url string) (any, error) { return read(http.Get(url)) })
	handle("/own-client", func(_ *http.Request, url string) (any, error) {
		return read((&http.Client{Transport: http.DefaultTransport.(*http.Transport).Clone()}).Get(url))
	})
	handle("/dial", func(_ *http.Request, address string) (any, error) {
		conn, err := net.DialTimeout("tcp", address, time.Minute)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
		answer, err := io.ReadAll(conn)
		return string(answer), err
	})
	return mux
}

func read(resp *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}
