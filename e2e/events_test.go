//go:build all

package e2e

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Webhooks and subscribers get every event at least once, even if the leader dies. Repeated
// deliveries have the same id.
func TestEventsAreDeliveredAcrossALeaderFailure(t *testing.T) {
	t.Parallel()
	const key = "It's a secret"
	keyFile := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte(key+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	byWebhook, byMessaging := newReceived(t), newReceived(t)
	requests := 0 // every fifth one fails
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		mac := hmac.New(sha256.New, []byte(key))
		mac.Write(body)
		if want := "sha256=" + hex.EncodeToString(mac.Sum(nil)); r.Header.Get("X-Hub-Signature-256") != want {
			t.Errorf("signature %q, want %s", r.Header.Get("X-Hub-Signature-256"), want)
		}
		byWebhook.mu.Lock()
		requests++
		fail := requests%5 == 0
		byWebhook.mu.Unlock()
		if fail {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		byWebhook.add(body)
	}))
	t.Cleanup(hook.Close)

	c := product.Insecure().Form(t, 3, "--event-webhook", hook.URL, "--event-webhook-secret-file", keyFile, "--nats-port", "7403")
	waitVoters(t, c, 3)
	leader, survivor := c.Leader(), c.Followers()[0]
	nc, err := nats.Connect("nats://" + survivor.IP + ":7403")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	if _, err := nc.Subscribe("wasmatrix.events.instance.started", func(m *nats.Msg) { byMessaging.add(m.Data) }); err != nil {
		t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	// Earlier events are lost: it takes a moment until the leader knows of the subscription.
	rig.Wait(t, "the first event", 10*time.Second, func() error {
		survivor.Run("--name", "probe", "--restart", "never", actor(t), "--", "say", "x")
		if len(byMessaging.starts()) == 0 {
			return fmt.Errorf("no start was received")
		}
		return nil
	})

	started := survivor.Run("--name", "before", "--count", "40", actor(t), "--", "forever")
	leader.Kill()
	started = append(started, survivor.Run("--name", "after", "--count", "20", "--timeout", "30s", actor(t), "--", "forever")...)
	for name, all := range map[string]*received{"the webhook": byWebhook, "messaging": byMessaging} {
		rig.Wait(t, name+" to deliver all starts", 30*time.Second, func() error {
			starts := all.starts()
			missing := 0
			for _, i := range started {
				if !starts[i.InstanceID] {
					missing++
				}
			}
			return rig.Want("missing starts", missing, 0)
		})
		all.mu.Lock()
		t.Logf("%s: %d events, %d duplicates", name, len(all.byID), all.duplicates)
		all.mu.Unlock()
	}
	if nc.LastError() != nil {
		t.Error(nc.LastError())
	}
}

// received collects the events that one receiver got.
type received struct {
	t *testing.T

	mu         sync.Mutex        // guards what follows
	byID       map[string]string // by id, the JSON
	duplicates int
}

func newReceived(t *testing.T) *received {
	t.Helper()
	return &received{t: t, byID: map[string]string{}}
}

func (h *received) add(body []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var e struct{ ID string }
	if err := json.Unmarshal(body, &e); err != nil || e.ID == "" {
		h.t.Errorf("not an event: %s", body)
		return
	}
	before, twice := h.byID[e.ID]
	if twice {
		h.duplicates++
		if before != string(body) {
			h.t.Errorf("two events with the same id:\n%s\n%s", before, body)
		}
	}
	h.byID[e.ID] = string(body)
}

// starts returns the instances whose start event was received.
func (h *received) starts() map[string]bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := map[string]bool{}
	for _, body := range h.byID {
		var e struct{ Type, Subject string }
		if err := json.Unmarshal([]byte(body), &e); err != nil {
			h.t.Error(err)
		}
		if e.Type == "io.wasmatrix.instance.started" {
			all[e.Subject] = true
		}
	}
	return all
}
