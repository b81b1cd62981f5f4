package s3client

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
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
