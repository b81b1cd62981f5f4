//go:build all

package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

//test:long
//test:nightly
func TestLostQuorumReachesPeopleOnceAndSoDoesItsEnd(t *testing.T) {
	t.Parallel()
	for _, hosts := range []int{2, 3} {
		t.Run(fmt.Sprint(hosts, " hosts"), func(t *testing.T) { loseAllButOneHost(t, hosts) })
	}
}

func loseAllButOneHost(t *testing.T, hosts int) {
	t.Helper()
	t.Parallel()
	var mu sync.Mutex
	heard, refused := map[string]string{}, false
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		if bytes.Contains(body, []byte("CRITICAL")) && !refused {
			refused = true
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		heard[r.URL.Path] += r.Method + string(body)
	}))
	t.Cleanup(receiver.Close)
	hears := func(path, text string) (times int) {
		t.Helper()
		rig.Wait(t, text+" at "+path, 2*time.Minute, func() error {
			mu.Lock()
			defer mu.Unlock()
			times = strings.Count(heard[path], text)
			return rig.Want(heard[path], times > 0, true)
		})
		return times
	}
	c := product.Form(t, hosts, "--event-webhook", receiver.URL+"/events")
	waitPrints(t, c.Any(), fmt.Sprintf(`copies:? +%d of %[1]d`, hosts), "status")
	if hosts == 3 {
		waitVoters(t, c, 3)
	}
	n, lost := c.Followers()[0], c.Followers()[1:]
	lost = append(lost, c.Leader())
	tells(t, n, 0, "", "alert", "add", "--format", "ntfy", receiver.URL+"/chat")
	tells(t, n, 0, "", "alert", "add", "--format", "heartbeat", receiver.URL+"/beat")
	tells(t, n, 0, "", "alert", "test", "ntfy")
	hears("/beat", "GET")
	waitPrints(t, n, "^$", "status", "--check")
	for _, each := range lost {
		each.Kill()
	}
	hears("/chat", "CRITICAL: there is no leader")
	if hosts == 3 { // events need the messaging server of a voter
		hears("/events", "leader.lost")
		hears("/events", "problem.began")
	}
	tells(t, n, 1, "", "status", "--check")
	waitPrints(t, n, "nodes are missing: .*"+lost[0].Name, "logs", "--errors", "shop")
	for _, each := range lost {
		each.Restart()
	}
	hears("/chat", "RESOLVED: there is no leader")
	if times := hears("/chat", "CRITICAL: there is no leader"); times != 1 {
		t.Errorf("the problem was reported %d times", times)
	}
	tells(t, n, 0, "", "alert", "rm", "ntfy")
	tells(t, n, 1, "no such receiver", "alert", "test", "ntfy")
}
