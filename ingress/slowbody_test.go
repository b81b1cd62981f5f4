package ingress

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
)

// deadlines is a response whose request comes over a connection.
type deadlines struct {
	http.ResponseWriter

	conn net.Conn
}

func (d deadlines) SetReadDeadline(at time.Time) error { return d.conn.SetReadDeadline(at) }

func TestOnlyClientsThatTrickleAreCutOff(t *testing.T) {
	for perSecond, want := range map[int]error{1: fact.ErrSlowClient, 400: fact.ErrSlowClient, 600: nil} {
		synctest.Test(t, func(t *testing.T) {
			server, client := net.Pipe()
			var sending sync.WaitGroup
			defer sending.Wait()
			defer server.Close()
			sending.Go(func() {
				defer client.Close()
				for range 1000 {
					time.Sleep(time.Second)
					_, _ = client.Write(make([]byte, perSecond))
				}
			})
			w := (&Server{}).newResponse(deadlines{conn: server},
				httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", server))
			if _, err := io.Copy(io.Discard, &body{from: server, response: w}); !errors.Is(err, want) {
				t.Errorf("at %d bytes a second: got %v, want %v", perSecond, err, want)
			}
		})
	}
}
