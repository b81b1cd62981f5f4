package httpclient

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Each wait for the server has a limit of its own. A request whose server makes progress has none.
func TestEachWaitForTheServerIsLimited(t *testing.T) {
	const limit = 200 * time.Millisecond
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/silent":
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		case "/half":
			fmt.Fprint(w, "half")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		case "/drip": // takes more than twice the limit
			tick := time.NewTicker(limit / 8)
			defer tick.Stop()
			for range 20 {
				fmt.Fprint(w, ".")
				_ = http.NewResponseController(w).Flush()
				<-tick.C
			}
		}
	})
	short := capability.HTTPLimits{FirstByte: limit, BetweenBytes: limit}
	for name, c := range map[string]struct {
		provider time.Duration
		request  capability.HTTPLimits
	}{
		"limits of the request":  {0, short},
		"limits of the provider": {limit, capability.HTTPLimits{}},
		"the provider's lower":   {limit, capability.HTTPLimits{Connect: time.Hour, FirstByte: time.Hour, BetweenBytes: time.Hour}},
		"the request's lower":    {time.Hour, short},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := client(t, Config{Timeout: c.provider})
			ask := func(path string, body io.Reader) (string, error) {
				_, got, err := send(client, &capability.HTTPRequest{
					Method: "POST", URL: s.URL + path, Limits: c.request, Body: body, Length: -1, Allow: loopback,
				})
				return got, err
			}
			_, err := ask("/silent", strings.NewReader("x"))
			want(t, err, capability.Timeout, "127.0.0.1 did not answer within 200ms")
			got, err := ask("/half", nil)
			want(t, err, capability.Timeout, "127.0.0.1 sent nothing for 200ms in the middle of its response")
			if got != "half" {
				t.Errorf("the data before the timeout is lost: %q", got)
			}
			if got, err := ask("/drip", nil); err != nil || got != strings.Repeat(".", 20) {
				t.Errorf("a slow response: %q, %v", got, err)
			}
		})
	}
}

// A guest may need longer for its own work than the server may.
func TestTheGuestsOwnTimeIsNotLimited(t *testing.T) {
	const limit = 200 * time.Millisecond
	s := serve(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })
	body, feed := io.Pipe()
	time.AfterFunc(2*limit, func() {
		fmt.Fprint(feed, "late")
		_ = feed.Close()
	})
	resp, err := client(t, Config{Timeout: limit}).Do(t.Context(), &capability.HTTPRequest{
		Method: "POST", URL: s.URL, Body: body, Length: -1, Allow: loopback,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	<-time.After(2 * limit) // the guest computes
	if got, err := io.ReadAll(resp.Body); err != nil || string(got) != "late" {
		t.Errorf("%q, %v", got, err)
	}
}

// Guests of the first release, whose redirects are followed, keep the limits that they were
// promised.
func TestLimitsOfRequests(t *testing.T) {
	const s, m = time.Second, time.Minute
	limits := func(connect, first, between, total time.Duration) capability.HTTPLimits {
		return capability.HTTPLimits{Connect: connect, FirstByte: first, BetweenBytes: between, Total: total}
	}
	for name, c := range map[string]struct {
		provider time.Duration
		follow   bool
		wanted   capability.HTTPLimits
		want     capability.HTTPLimits
	}{
		"none":                    {0, false, limits(0, 0, 0, 0), limits(10*s, 5*m, 5*m, 0)},
		"wanted":                  {0, false, limits(0, 60*m, 0, 0), limits(10*s, 60*m, 5*m, 0)},
		"the provider's":          {3 * s, false, limits(0, m, s, 0), limits(3*s, 3*s, s, 0)},
		"first release":           {0, true, limits(0, 0, 0, 0), limits(5*s, 5*s, 5*m, 0)},
		"first release, provider": {20 * s, true, limits(0, 0, 0, 0), limits(10*s, 20*s, 20*s, 0)},
		"first release, wanted":   {2 * s, true, limits(0, 0, 0, m), limits(10*s, m, m, m)},
	} {
		client := client(t, Config{Timeout: c.provider})
		if got := client.limits(&capability.HTTPRequest{Follow: c.follow, Limits: c.wanted}); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
