//go:build all

package soak

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// forbidAlerts adds a receiver that fails the run when a problem begins. Any node may lead, so each
// host has the receiver on its loopback interface.
func (m *month) forbidAlerts() {
	const address = "127.0.0.1:9093"
	receive := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct {
			Text         string
			Began, Ended []api.Problem
		}
		if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
			m.t.Errorf("read an alert: %v", err)
		} else if len(message.Began)+len(message.Ended) > 0 {
			m.t.Errorf("an alert at %s: %s", time.Now().UTC().Format(time.TimeOnly), message.Text)
		}
	})
	for _, n := range m.cluster.Nodes() {
		ln, err := n.Listen(address)
		must(m.t, err)
		server := &httptest.Server{Listener: ln, Config: &http.Server{Handler: receive}}
		server.Start()
		m.t.Cleanup(server.Close)
	}
	m.do(nil, "alert", "add", "http://"+address)
	m.do(nil, "alert", "test")
}

// wantNoProblems also finds those that end before their alert. A copy may still be catching up.
func (m *month) wantNoProblems(day int) {
	if err := rig.Poll(30*time.Second, func() error {
		if r := m.cluster.Any().CLI("status", "--check"); r.Err() != nil {
			return fmt.Errorf("%s%w", r.Stdout, r.Err())
		}
		return nil
	}); err != nil {
		m.t.Errorf("problems after day %d: %v", day, err)
	}
}
