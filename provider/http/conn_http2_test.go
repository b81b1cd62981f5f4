package httpclient

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"golang.org/x/net/http2"

	"github.com/wasmatrix/wasmatrix/capability"
)

func TestRequestThatTheServerHasNotProcessedCountsAsUnsent(t *testing.T) {
	t.Parallel()
	for _, refuse := range []func(*http2.Framer) error{
		func(f *http2.Framer) error { return f.WriteGoAway(0, http2.ErrCodeNo, nil) },
		func(f *http2.Framer) error { return f.WriteRSTStream(1, http2.ErrCodeRefusedStream) },
	} {
		s := httptest.NewUnstartedServer(nil)
		s.EnableHTTP2, s.Config.TLSNextProto = true, map[string]func(*http.Server, *tls.Conn, http.Handler){
			"h2": func(_ *http.Server, conn *tls.Conn, _ http.Handler) { answerHeaders(conn, refuse) },
		}
		s.StartTLS()
		t.Cleanup(s.Close)
		p := newProcess(t, Config{}, strings.TrimPrefix(s.URL, "https://"))
		conn := p.dial(s.URL)
		p.succeeds("(handshake)", s.URL, onConn, conn, "Verifier", "guest", "Protocol", "h2")
		p.fails(capability.Conflict, "before the request", "POST", s.URL, onConn, conn)
	}
}

// answerHeaders plays a server for HTTP/2 until the connection ends.
func answerHeaders(conn io.ReadWriter, answer func(*http2.Framer) error) {
	if _, err := io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface))); err != nil {
		return
	}
	frames := http2.NewFramer(conn, conn)
	for err := frames.WriteSettings(); err == nil; {
		var f http2.Frame
		if f, err = frames.ReadFrame(); err == nil && f.Header().Type == http2.FrameHeaders {
			err = answer(frames)
		}
	}
}
