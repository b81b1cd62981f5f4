package node

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	dto "github.com/prometheus/client_model/go"

	"github.com/wasmatrix/wasmatrix/ingress/autotls"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// certificateMetrics returns the metrics about certificates of a node whose authority is down.
func certificateMetrics(t *testing.T) map[string]*dto.MetricFamily {
	t.Helper()
	n := startNode(t, func(cfg *Config) {
		cfg.Bind, cfg.IngressPort = strings.Replace(cfg.Bind, "127.91.", "127.92.", 1), 0
		cfg.ACME = autotls.Settings{Email: "me@example.test", Authority: "https://" + cfg.Bind + ":1/directory"}
	})
	resp, err := n.client.StartInstance(t.Context(), &pb.StartInstanceRequest{
		Spec: &pb.InstanceSpec{
			Name: "site", ModuleHash: n.push(guest.Actor(t)), Http: []*pb.HTTPRoute{{Host: "example.test", Path: "/"}},
		},
		InstanceIds: []string{uuid.Must(uuid.NewV7()).String()},
	})
	if err != nil || len(resp.GetFailures()) > 0 {
		t.Fatalf("start: %v, %v", err, resp.GetFailures())
	}
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if _, all := n.scrape(); all["wasmatrix_ingress_certificate_failing"] != nil {
			maps.DeleteFunc(all, func(name string, _ *dto.MetricFamily) bool { return !strings.Contains(name, "ingress_certificate") })
			return all
		}
	}
	t.Fatal("no certificate has failed")
	return nil
}

func TestWrongSettingsForHTTPSNameTheirFlag(t *testing.T) {
	const email, authority = "me@example.test", "https://ca.example.test/directory"
	for _, c := range []struct {
		acme     autotls.Settings
		redirect int
		want     string
	}{
		{autotls.Settings{Authority: LetsEncrypt}, 0, ""},
		{autotls.Settings{Email: email, Authority: authority, Allow: []string{"Shop.Example.test."}, Ask: "/ok"}, 80, ""},
		{autotls.Settings{}, 80, "--ingress-redirect-port redirects to HTTPS"},
		{autotls.Settings{Authority: authority}, 0, "need --ingress-acme EMAIL"},
		{autotls.Settings{Email: "example.test", Authority: authority}, 0, "want an e-mail address"},
		{autotls.Settings{Email: "Me <me@example.test>", Authority: authority}, 0, "want an e-mail address"},
		{autotls.Settings{Email: email, Authority: "ca.example.test"}, 0, "--ingress-acme-ca: want the URL"},
		{autotls.Settings{Email: email, Authority: authority, Allow: []string{"*.example.test"}}, 0, "want a whole host name"},
		{autotls.Settings{Email: email, Authority: authority, Ask: "http://localhost/ask"}, 0, "want a path"},
	} {
		err := Config{ACME: c.acme, IngressPort: 443, RedirectPort: c.redirect}.validateHTTPS()
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: the error is %v, want %q", c.acme, err, c.want)
		}
	}
}
