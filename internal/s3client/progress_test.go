package s3client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/stall"
)

func TestRequestLastsUntilItsBytesStop(t *testing.T) {
	t.Parallel()
	const size, patience = 30, 2 * time.Second
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		for n := 0; n < size && retry.Pause(r.Context(), patience/20); n++ {
			_, _ = w.Write([]byte{0})
			w.(http.Flusher).Flush()
		}
		<-r.Context().Done()
	}))
	defer server.Close()
	client, err := New(Config{Endpoint: server.URL, Region: "here", AccessKey: "key", Secret: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	var got []byte
	err = stall.Do(t.Context(), patience, func(ctx context.Context) error {
		body, _, _, err := client.GetObject(ctx, "bucket", "key", minio.GetObjectOptions{})
		if err == nil {
			got, err = io.ReadAll(body)
		}
		return err
	})
	if len(got) != size || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("after %d bytes: %v", len(got), err)
	}
}
