package s3client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// Both servers answer as if the object stayed, until they have got three deletions.
func TestPurgeDeletesEachVersionOnce(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]string{"": "<nil>", "stuck": "still exists"} {
		var deletions atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
			w.Header().Set("X-Amz-Version-Id", version)
			if r.Method == http.MethodDelete {
				deletions.Add(1)
				w.WriteHeader(http.StatusNoContent)
			} else if deletions.Load() >= 3 {
				w.WriteHeader(http.StatusNotFound)
			}
		}))
		t.Cleanup(server.Close)
		client, err := New(Config{Endpoint: server.URL, Region: "here", AccessKey: "key", Secret: "secret"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		if _, err := client.Purge(t.Context(), "bucket", "key"); deletions.Load() != 1 || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("version %q: %d deletions and %v, want one and %s", version, deletions.Load(), err, want)
		}
	}
}
