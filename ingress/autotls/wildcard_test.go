//go:build all

package autotls

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/wasmatrix/wasmatrix/e2e/knot"
	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/ingress/autodns/zone"
)

const wildcard, challengeName = "*.example.test", "_acme-challenge.example.test"

// zoneDNS answers challenges at a real server. Its Prove ends with then.
type zoneDNS struct {
	noDNS
	zone.Service

	revision string
	single   bool // no route has the wildcard
	then     func(context.Context) error
}

func (z zoneDNS) Revision(string) string { return z.revision }

func (z zoneDNS) Wildcards() []string {
	if z.single {
		return nil
	}
	return []string{wildcard}
}

func answerRecord(name, answer string) zone.Record {
	return zone.Record{Name: "_acme-challenge." + strings.TrimPrefix(name, "*."), Type: "TXT", Value: answer}
}

func (z zoneDNS) Prove(ctx context.Context, name, answer string) error {
	return errors.Join(z.Add(ctx, "example.test", answerRecord(name, answer)), z.then(ctx))
}

func (z zoneDNS) Retract(ctx context.Context, name, answer string) error {
	return z.Remove(ctx, "example.test", answerRecord(name, answer))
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

func TestNameBehindAProxyIsProvedInDNS(t *testing.T) {
	t.Parallel()
	const hidden = "hidden.example.test"
	w, server, working := newWorldWithDNS(t)
	server.Add(hidden + ". 60 A 127.93.255.1") // nothing listens there
	working.single, working.revision, w.cfg.Sites = true, "1", sites{hosts: []string{hidden}}
	broken := working
	broken.then = func(context.Context) error { return errors.New("the token has expired") }
	w.cfg.DNS = broken
	_, stop := w.issue()
	rig.Wait(t, "both failures", time.Minute, func() error {
		_, listed, _ := w.keeper.lookup(hidden)
		return rig.Want(listed.GetError(), listed.GetReason() == reasonPort && strings.Contains(listed.GetError(), "expired"), true)
	})
	stop()
	w.edit(hidden, func(r *record) { r.Failures, r.Outages = streak{}, streak{} })
	w.cfg.DNS = working
	w.issue() // port 443 is next, and then DNS again
	w.held(hidden, nil)
	w.wantAccepted(pebble.NewOrder, 4)
}
