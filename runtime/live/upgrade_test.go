package live

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

type upgrading struct {
	http.ResponseWriter

	conn net.Conn
}

func (u upgrading) Accept() (io.ReadWriteCloser, error) { return u.conn, nil }

func TestGuestReadsAllThatAnUpgradedClientHasSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const target = "/a%2Fb|c?n>5"
		g, r := New(), httptest.NewRequest(http.MethodPost, target, nil)
		near, far := net.Pipe()
		go func() { _ = g.Serve(t.Context(), upgrading{httptest.NewRecorder(), near}, r) }()
		c := accept(g)
		if got := answer(t, c, "HTTP/1.1 101 Switching Protocols\r\n\r\n"); !strings.HasPrefix(got, "POST "+target+" ") {
			t.Errorf("the guest got %q", got)
		}
		go func() { _, _ = io.Copy(io.Discard, far) }()
		synctest.Wait()
		if _, err := far.Write(make([]byte, window/2)); err != nil || far.Close() != nil {
			t.Fatal(err)
		}
		for _, want := range []int{window / 2, 0} {
			synctest.Wait()
			if n, err := c.Receive(make([]byte, window)); n != want || err != nil {
				t.Errorf("the guest read %d bytes, %v; want %d", n, err, want)
			}
		}
	})
}

func TestGuestCannotReadAnotherPathThanTheRouteHas(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, `/admin#/../public/..\a?b\c`, nil)
	if got, want := targetOf(r), `/admin%23/../public/..%5Ca?b\c`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
