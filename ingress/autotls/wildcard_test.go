//go:build all

package autotls

import (
	"context"
	"errors"
	"testing"

	"github.com/miekg/dns"

	"github.com/wasmatrix/wasmatrix/e2e/knot"
	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/ingress/autodns/zone"
)

const wildcard, challengeName = "*.example.test", "_acme-challenge.example.test"

// zoneDNS answers challenges at a real server. Its Prove ends with then.
type zoneDNS struct {
	noDNS
	zone.Service

	revision string
	then     func(context.Context) error
}

func (zoneDNS) Wildcards() []string      { return []string{wildcard} }
func (z zoneDNS) Revision(string) string { return z.revision }

func (z zoneDNS) Prove(ctx context.Context, _, answer string) error {
	return errors.Join(z.Add(ctx, "example.test", zone.Record{Name: challengeName, Type: "TXT", Value: answer}), z.then(ctx))
}

func (z zoneDNS) Retract(ctx context.Context, _, answer string) error {
	return z.Remove(ctx, "example.test", zone.Record{Name: challengeName, Type: "TXT", Value: answer})
}

func newWorldWithDNS(t *testing.T) (*world, *knot.Server, zoneDNS) {
	t.Helper()
	w, server := newWorld(t, sites{hosts: []string{site}}), knot.Start(t, knot.Config{Zones: []string{"example.test"}})
	server.Add(site + ". 60 A " + w.ip)
	w.authority = pebble.Start(t, pebble.Config{Resolver: server.Addr})
	w.cfg.Authority = w.authority.URL
	a, err := zone.Open(server.URL, knot.Secret)
	if err != nil {
		t.Fatal(err)
	}
	return w, server, zoneDNS{Service: a, then: context.Cause}
}

func TestNextIssuerFinishesAWildcardThatServesItsNames(t *testing.T) {
	t.Parallel()
	w, server, working := newWorldWithDNS(t)
	stuck := working
	published, done := context.WithCancel(t.Context())
	defer done()
	stuck.then = func(ctx context.Context) error { done(); <-ctx.Done(); return ctx.Err() }
	w.cfg.DNS = stuck
	_, stop := w.issue()
	<-published.Done()
	stop()
	w.edit(wildcard, func(r *record) { r.Outages = streak{} })
	w.cfg.DNS = working
	w.issue()
	if names := w.held(site, nil).Leaf.DNSNames; names[0] != wildcard {
		t.Errorf("the certificate is for %v", names)
	}
	w.wantAccepted(pebble.NewOrder, 1)
	if left := server.Lookup(challengeName, dns.TypeTXT); len(left) > 0 {
		t.Errorf("DNS still has %v", left)
	}
	restarted, err := NewKeeper(w.cfg)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"new.example.test": true, "example.test": false, "a.b.example.test": false} {
		if p, _, _ := restarted.lookup(name); (p != nil) != want {
			t.Errorf("after a restart, %s has a certificate: %v", name, !want)
		}
	}
}

func TestNamesGetTheirOwnCertificatesUntilDNSIsRepaired(t *testing.T) {
	t.Parallel()
	w, _, working := newWorldWithDNS(t)
	broken := working
	broken.revision, broken.then = "old", func(context.Context) error { return errors.New("the token has expired") }
	w.cfg.DNS = broken
	_, stop := w.issue()
	w.fails(wildcard, reasonDNSService)
	own := w.held(site, nil)
	stop()
	w.edit(wildcard, func(r *record) { r.Outages.Count = len(outagePauses) }) // new settings end this long pause
	w.cfg.DNS = working
	w.issue()
	if names := w.held(site, own).Leaf.DNSNames; names[0] != wildcard {
		t.Errorf("the certificate is for %v", names)
	}
}
