// Blobs stores what clients send, and lets the node send it back.
package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strconv"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
)

var bucket = wasmatrix.Blobs("blob")

func handle(pattern string, do func(w http.ResponseWriter, r *http.Request, key string) error) {
	http.HandleFunc(pattern+"/{key...}", func(w http.ResponseWriter, r *http.Request) {
		if err := do(w, r, r.PathValue("key")); err != nil {
			http.Error(w, err.Error(), http.StatusTeapot)
		}
	})
}

func init() {
	handle("PUT /app/files", func(_ http.ResponseWriter, r *http.Request, key string) error {
		_, err := bucket.Put(key, r.Body, &wasmatrix.PutOptions{ContentType: r.Header.Get("Content-Type")})
		return err
	})
	handle("GET /app/files", func(w http.ResponseWriter, _ *http.Request, key string) error {
		return wasmhttp.ServeBlob(w, bucket, key)
	})
	handle("GET /app/hash", func(w http.ResponseWriter, _ *http.Request, key string) error {
		blob, err := bucket.Get(key)
		if err != nil {
			return err
		}
		defer blob.Close()
		hash := sha256.New()
		if _, err := io.Copy(hash, blob); err != nil {
			return err
		}
		_, err = fmt.Fprintf(w, "%x", hash.Sum(nil))
		return err
	})
	handle("GET /app/crash", func(_ http.ResponseWriter, _ *http.Request, key string) error {
		blob, err := bucket.Create(key, nil)
		if err == nil {
			_, err = blob.Write(make([]byte, 2<<20))
		}
		if err != nil {
			return err
		}
		panic("in the middle of a blob")
	})
	handle("GET /app/sign", func(w http.ResponseWriter, r *http.Request, key string) error {
		most, _ := strconv.ParseInt(r.FormValue("most"), 10, 64)
		url, err := bucket.SignURL(key, wasmatrix.URLOptions{Method: r.FormValue("method"), MaxSize: most})
		if err == nil {
			_, err = io.WriteString(w, url)
		}
		return err
	})
	handle("GET /app/echo", func(w http.ResponseWriter, r *http.Request, _ string) error {
		for name, values := range r.Header {
			w.Header()[name] = values
		}
		return nil
	})
	http.Handle("GET /app/fs/", http.StripPrefix("/app/fs", http.FileServerFS(bucket)))
	wasmhttp.Handle(http.DefaultServeMux)
}

func main() {}
