package httpclient

import (
	"context"
	"net/http"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/share"
)

// The requests of one app could take all file descriptors of the node.
func TestStreamsOfOneAppLeaveConnectionsToAnother(t *testing.T) {
	ended := make(chan struct{}, 4)
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		<-r.Context().Done()
		ended <- struct{}{}
	})
	c := client(t, Config{})
	c.places.Limits = share.Limits{Size: 1, Spare: 1}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stream := func(app string) error {
		_, err := c.Do(share.WithApp(ctx, app), &capability.HTTPRequest{Method: http.MethodGet, URL: s.URL, Allow: loopback})
		return err
	}
	for _, app := range []string{"feed", "shop"} {
		if err := stream(app); err != nil {
			t.Fatal(err)
		}
		want(t, stream(app), capability.Exhausted, app+" uses its whole share")
	}
	cancel()
	<-ended
	<-ended
	if held := c.places.Held(); held != 0 {
		t.Errorf("%d closed connections still count", held)
	}
}
