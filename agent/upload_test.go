package agent

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// An upload that took longer than the limit got status 504, although its client kept sending.
func TestWaitingForTheClientDoesNotCountAgainstTheTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body, client := io.Pipe()
		r := &requests{limit: 30 * time.Second, open: true, active: map[*exchange]struct{}{}}
		x := r.begin(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", body))
		defer r.end(x)
		r.start(x)
		time.AfterFunc(time.Hour, func() { _ = client.Close() })
		if _, err := io.ReadAll(x.request.Body); err != nil || x.ctx.Err() != nil {
			t.Fatal(err, context.Cause(x.ctx))
		}
		if _, mayEnd := x.Responding(); !mayEnd {
			t.Error("it keeps its memory, whoever needs that")
		}
		read := time.Now()
		if <-x.ctx.Done(); time.Since(read) != r.limit {
			t.Errorf("the guest had %s for itself", time.Since(read))
		}
	})
}
