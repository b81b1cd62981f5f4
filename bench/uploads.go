package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// besideUploads measures what it costs that a response waits for all changes of the volume.
func besideUploads(b *bench) {
	var apps [2]observed
	for n, product := range []rig.Product{b.product, otherVersion(b)} {
		c := product.Form(b, 3)
		b.threeVoters(c)
		started := c.Any().Run("--name", "files", "--http", "/", "--process", "--volume", "/data", "--http-max-body", "2GiB",
			"--timeout", "5m", filepath.Join(b.root, "bench", "testdata", "uploads.js"))
		apps[n] = observe(c.Get(started[0].NodeName))
		rig.Wait(b, "the process", startPatience, func() error { return getOK(apps[n].url) })
	}
	reportGain(b, "speed of requests that change no file", "/hello", apps[0], apps[1])
	for _, path := range []string{"/save", "/nothing"} {
		ours, oursTook := postBesideUpload(b, apps[0].url, path)
		other, otherTook := postBesideUpload(b, apps[1].url, path)
		b.Logf("  the upload takes %v, and %v in the other version", oursTook, otherTook)
		b.Logf("  the median POST takes %v, and %v in the other version", quantile(ours, 0.5), quantile(other, 0.5))
		now, before := quantile(ours, 0.99), quantile(other, 0.99)
		report(b, fmt.Sprintf("p99 of a POST to %s beside an upload: %s, compared to the other version's %s",
			path, show(now, ""), show(before, "")), now.Seconds()/before.Seconds(), 3, "times")
	}
}

// postBesideUpload uploads 1 GiB. It returns the times of the requests that one client has sent
// meanwhile, at most 20 a second, and the time of the upload.
func postBesideUpload(b *bench, url, path string) (posts []time.Duration, took time.Duration) {
	send := func(method, path string, body io.Reader) error {
		req, err := http.NewRequest(method, url+path, body)
		if err != nil {
			return err
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		_, err = io.Copy(io.Discard, resp.Body)
		return errors.Join(err, rig.Want("status", resp.StatusCode, http.StatusOK))
	}
	began, done := time.Now(), make(chan error)
	go func() { done <- send(http.MethodPut, "/", io.LimitReader(rand.Reader, 1<<30)) }()
	for tick := time.Tick(50 * time.Millisecond); ; {
		select {
		case err := <-done:
			if err != nil {
				b.Fatal(err)
			}
			return posts, time.Since(began)
		case <-tick:
			sent := time.Now()
			if err := send(http.MethodPost, path, http.NoBody); err != nil {
				b.Fatal(err)
			}
			posts = append(posts, time.Since(sent))
		}
	}
}
