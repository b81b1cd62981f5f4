//go:build !portable

package ingress

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// bursty is a connection that takes a burst of bytes and then pauses, until a time.
type bursty struct {
	net.Conn

	left  int
	until time.Time
}

func (b *bursty) Read(p []byte) (int, error) {
	if b.left <= 0 && time.Now().Before(b.until) {
		time.Sleep(maxPause / 3)
		b.left = 128 << 10
	}
	n, err := b.Conn.Read(p)
	b.left -= n
	return n, err
}

// With HTTP/2, the pauses between the bursts added up to the limit.
func TestReaderWithShortPausesGetsTheWholeResponse(t *testing.T) {
	const size = 16 << 20
	addr := serveLarge(t, size)
	transport := &http.Transport{Protocols: new(http.Protocols), HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: size}}
	defer transport.CloseIdleConnections()
	transport.Protocols.SetUnencryptedHTTP2(true)
	transport.DialContext = func(_ context.Context, network, addr string) (net.Conn, error) {
		conn, err := net.Dial(network, addr)
		if err != nil {
			return nil, err
		}
		return &bursty{Conn: conn, until: time.Now().Add(5 * maxPause / 2)}, conn.(*net.TCPConn).SetReadBuffer(64 << 10)
	}
	resp, err := (&http.Client{Transport: transport}).Get("http://" + addr)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if n, err := io.Copy(io.Discard, resp.Body); err != nil || n != size {
		t.Errorf("got %d bytes: %v", n, err)
	}
}

// serveLarge starts a server with a short limit for pauses, and returns its address.
func serveLarge(t *testing.T, size int) string {
	t.Helper()
	withLimit(t, 2*time.Second)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(listen(t, Config{}, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, size))
	}, rpc.LimitConns(ln, ConnLimit(), slog.New(slog.DiscardHandler))))
	return ln.Addr().String()
}

// A write had a deadline, however much its client took meanwhile.
func TestSlowReaderGetsTheWholeResponse(t *testing.T) {
	const size = 16 << 20
	conn, err := net.Dial("tcp", serveLarge(t, size))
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
