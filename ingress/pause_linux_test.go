//go:build !portable

package ingress

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// A write had a deadline, however much its client took meanwhile.
func TestSlowReaderGetsTheWholeResponse(t *testing.T) {
	const size = 16 << 20
	withLimit(t, 2*time.Second)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	stop := listen(t, Config{}, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, size))
	}, rpc.LimitConns(ln, ConnLimit(), slog.New(slog.DiscardHandler)))
	defer stop()
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	var slowly int64
	for began, tick := time.Now(), time.Tick(100*time.Millisecond); time.Since(began) < 3*maxPause/2; <-tick {
		n, _ := io.CopyN(io.Discard, conn, piece) // the sum shows an error
		slowly += n
	}
	if rest, err := io.Copy(io.Discard, conn); err != nil || slowly+rest < size {
		t.Errorf("got %d bytes: %v", slowly+rest, err)
	}
}
