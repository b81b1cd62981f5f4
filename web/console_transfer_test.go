package web

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// piped is an answer that goes straight to a connection.
type piped struct{ net.Conn }

func (piped) Header() http.Header { return nil }

func (piped) WriteHeader(int) {}

func TestTransferEndsOnlyWhenTheBrowserPauses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const steps = 1000
		server, browser := net.Pipe()
		go func() {
			pace := time.Tick(transferPatience - time.Second)
			for step := range steps {
				<-pace
				move := []func([]byte) (int, error){browser.Write, browser.Read}[step%2]
				if _, err := move(make([]byte, 1)); err != nil {
					t.Error(err)
				}
			}
		}()
		echo := transfer{server, piped{server}}
		if n, err := io.Copy(echo, echo); n != steps/2 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %d bytes and %v, want %d and a timeout", n, err, steps/2)
		}
	})
}
