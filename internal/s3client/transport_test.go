package s3client

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/internal/share"
)

func TestCallOutlastsABusyServiceAndWaitsAsTold(t *testing.T) {
	var (
		mu   sync.Mutex
		seen []time.Time
	)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if seen = append(seen, time.Now()); len(seen) > Attempts {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	c, err := New(Config{Endpoint: server.URL, Region: "test", AccessKey: "id", Secret: "secret"})
	if err == nil {
		err = c.Patiently(t.Context(), func() error { return c.RemoveObject(t.Context(), "bucket", "a", minio.RemoveObjectOptions{}) })
	}
	if server.Close(); err != nil {
		t.Fatal(err)
	}
	for n, at := range seen[1:] {
		if pause := at.Sub(seen[n]); pause < time.Second {
			t.Errorf("request %d came after %s", n+2, pause)
		}
	}
}

// One app's writes of a single key paused the blobs of all apps.
func TestOnlyTheAppThatIsToldToSlowDownPauses(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hot" {
			w.Header().Set("Retry-After", "120")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer server.Close()
	c, err := New(Config{Endpoint: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	answered := func(app, path string, within time.Duration) bool {
		ctx, cancel := context.WithTimeout(share.WithApp(t.Context(), app), within)
		defer cancel()
		resp, err := c.transport.RoundTrip(httptest.NewRequestWithContext(ctx, http.MethodGet, server.URL+path, nil))
		return err == nil && resp.Body.Close() == nil
	}
	if !answered("feed", "/hot", time.Minute) || !answered("shop", "/cold", time.Minute) {
		t.Error("an app had to wait for another one")
	}
	if answered("feed", "/cold", 50*time.Millisecond) {
		t.Error("the app that must slow down did not wait")
	}
}
