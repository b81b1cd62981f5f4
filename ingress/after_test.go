package ingress

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// A guest may go on after its response, when its connection belongs to other requests.
func TestGuestsLoseTheirConnectionWithTheResponse(t *testing.T) {
	t.Parallel()
	ended := make(chan error, 1)
	first, second := pair(t, func(w http.ResponseWriter, r *http.Request) error {
		reading := make(chan struct{})
		go func() {
			_, err := io.CopyN(io.Discard, r.Body, shortBody+1)
			close(reading)
			if err == nil {
				_, err = io.Copy(io.Discard, r.Body)
			}
			_ = r.Body.Close() // these would end later requests, or crash the node
			_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0))
			ended <- err
		}()
		<-reading
		_, err := io.WriteString(w, "accepted")
		return err
	})
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	client := &http.Client{Transport: &http.Transport{Protocols: protocols}}
	for name, ask := range map[string]func() string{
		"HTTP/1.1":     func() string { _, body := first.send(t, beginning); return body },
		"another node": func() string { _, body := second.send(t, beginning); return body },
		"HTTP/2": func() string {
			rest, finish := io.Pipe()
			defer client.CloseIdleConnections()
			body := io.MultiReader(strings.NewReader(strings.Repeat("x", 2*shortBody)), rest)
			resp, err := client.Post(first.URL, "text/plain", body)
			if err != nil {
				t.Fatal(err)
			}
			b, err := io.ReadAll(resp.Body)
			_ = finish.CloseWithError(io.ErrUnexpectedEOF) // Close waits for it
			_ = resp.Body.Close()
			if err != nil || resp.ProtoMajor != 2 {
				t.Errorf("%s, %v", resp.Proto, err)
			}
			return string(b)
		},
	} {
		if body := ask(); body != "accepted" {
			t.Errorf("%s: the response is %q", name, body)
		}
		select {
		case err := <-ended:
			if err == nil {
				t.Errorf("%s: the guest has read a body that was not sent", name)
			}
		case <-time.After(maxPause / 2):
			t.Fatalf("%s: the guest still reads", name)
		}
	}
}

// beginning is a request whose body never ends.
var beginning = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\n\r\n" + strings.Repeat("x", 2*shortBody)
