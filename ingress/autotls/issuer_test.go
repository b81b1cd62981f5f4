package autotls

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const site = "www.example.test"

func renewNow(r *record) { r.Certificate.RenewAt = time.Now().Add(-time.Minute) }

// A deposed leader may not know it yet.
func TestTwoIssuersPlaceOneOrder(t *testing.T) {
	t.Parallel()
	w := newWorld(t, sites{hosts: []string{site}})
	var terms []*term
	for range 2 { // both have read that there is nothing
		i := NewIssuer(w.cfg)
		i.http.TLSClientConfig = w.trust()
		one, err := newTerm(t.Context(), i)
		if err != nil {
			t.Fatal(err)
		}
		terms = append(terms, one)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ended := make(chan error)
	for _, one := range terms {
		go func() { ended <- one.run(ctx) }()
	}
	if err := <-ended; !errors.Is(err, errOutdated) {
		t.Errorf("one issuer has ended with %v", err)
	}
	w.held(site, nil)
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("the other one has ended with %v", err)
	}
	w.wantAccepted(pebble.NewOrder, 1)
}

func TestAuthorityCanAskForAnEarlyRenewal(t *testing.T) {
	t.Parallel()
	w := newWorld(t, sites{hosts: []string{site}})
	_, stop := w.issue()
	first := w.held(site, nil)
	stop()
	var advised atomic.Bool
	w.authority.Intercept(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		if !strings.HasPrefix(r.URL.Path, pebble.RenewalInfo) || advised.Swap(true) {
			next.ServeHTTP(out, r)
			return
		}
		out.Header().Set("Content-Type", "application/json")
		fmt.Fprint(out, `{"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}`)
	})
	w.edit(site, func(r *record) { r.Certificate.AdviceAt = time.Now().Add(-time.Minute) })
	w.cfg.Email = "other@example.test"
	w.issue()
	w.held(site, first)
	w.wantAccepted(pebble.NewOrder, 2)
	w.wantAccepted(pebble.NewAccount, 1)
	var stored storedAccount
	if _, err := newStore(w.cfg.Keys, w.cfg.Authority).read(t.Context(), accountKey, &stored); stored.Email != w.cfg.Email {
		t.Errorf("the account has the address %q: %v", stored.Email, err)
	}
}

// Private authorities get reinstalled.
func TestLostAccountIsRegisteredAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t, sites{hosts: []string{site}})
	_, stop := w.issue()
	first := w.held(site, nil)
	stop()
	w.authority.Reinstall()
	w.edit(site, renewNow)
	w.issue()
	w.held(site, first)
}

func TestGuestIsAskedAgainBeforeARenewal(t *testing.T) {
	t.Parallel()
	const name = "a.apps.test"
	var status atomic.Int64
	status.Store(http.StatusOK)
	w := newWorld(t, sites{[]string{"*.apps.test"}, func(url string) (int, string) {
		_, domain, _ := strings.Cut(url, "/allowed?domain=")
		return int(status.Load()), domain + "\n"
	}})
	w.authority.Name(w.ip, name)
	i, stop := w.issue()
	for _, stranger := range []string{"a.other.test", "*.apps.test", "a/b.apps.test", ""} {
		if err := i.current.Load().demand(t.Context(), stranger); rpc.CodeOf(err) != rpc.PermissionDenied {
			t.Errorf("%q: %v", stranger, err)
		}
	}
	if err := i.current.Load().demand(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	w.held(name, nil)
	stop()
	w.edit(name, renewNow)
	status.Store(http.StatusBadGateway)
	i, _ = w.issue()
	w.fails(name, reasonGuest)
	status.Store(http.StatusNotFound)
	rig.Wait(t, "the name to be dropped", time.Minute, func() error {
		_, _ = i.current.Load().retry(name) // fails once it is dropped
		return rig.Want("the listed names", len(w.keeper.Describe("*.apps.test")), 0)
	})
	w.wantAccepted(pebble.NewOrder, 1)
}

func TestNamesOnDemandLeaveOrdersForRoutes(t *testing.T) {
	t.Parallel()
	const name = "a.apps.test"
	w := newWorld(t, sites{[]string{site, "*.apps.test"}, func(string) (int, string) { return http.StatusOK, name }})
	w.edit("old.example.test", func(r *record) {
		for range ordersPerSpan - reserved {
			r.Ordered = append(r.Ordered, time.Now())
		}
	})
	w.edit("older.example.test", func(r *record) { r.Ordered = []time.Time{time.Now().Add(-week)} })
	i, _ := w.issue()
	if err := i.current.Load().demand(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	w.fails(name, reasonRateLimit)
	w.held(site, nil)
	w.wantAccepted(pebble.NewOrder, 1)
	all, err := newStore(w.cfg.Keys, w.cfg.Authority).records(t.Context())
	if _, kept := all["older.example.test"]; err != nil || kept || all["old.example.test"].revision == 0 {
		t.Errorf("only the record whose orders no longer count should be gone: %v, %v", all, err)
	}
}

func TestSilentNodeBlocksNoOrderAndIsNamed(t *testing.T) {
	t.Parallel()
	if freeport.OneAddress() {
		t.Skip("it needs a second loopback address")
	}
	w := newWorld(t, sites{hosts: []string{site, "other.example.test"}})
	w.authority.Name("127.93.255.1", "other.example.test") // nothing listens there
	dial := w.cfg.Dial
	w.cfg.Nodes = func() []Node { return []Node{{ID: "n1"}, {ID: "n2", Name: "silent"}} }
	w.cfg.Dial = func(id, addr string) grpc.ClientConnInterface {
		if id == "n2" {
			return rpc.NewPeersOver(func(string, string) (rpc.Conn, error) { return nil, errors.New("no route to host") }).Conn(id, addr)
		}
		return dial(id, addr)
	}
	w.issue()
	w.held(site, nil)
	w.fails("other.example.test", reasonPort)
	if got := w.keeper.Describe("other.example.test")[0].GetError(); !strings.HasPrefix(got, "Node silent could not") {
		t.Error(got)
	}
}

// fullKeys can't be written.
type fullKeys struct{ capability.KV }

func (fullKeys) Set(context.Context, string, string, []byte, capability.SetOptions) (uint64, error) {
	return 0, capability.Errorf(capability.Exhausted, "the disk is full")
}

// Otherwise each restart would order again.
func TestNothingIsOrderedThatCannotBeStored(t *testing.T) {
	t.Parallel()
	w := newWorld(t, sites{hosts: []string{site}})
	w.cfg.Keys = fullKeys{w.cfg.Keys}
	w.issue()
	w.fails(site, reasonCluster)
	w.wantAccepted("/", 0)
}

func TestAuthorityThatNeverAnswersIsNamed(t *testing.T) {
	t.Parallel()
	w := newWorld(t, sites{})
	w.authority.Intercept(func(_ http.ResponseWriter, r *http.Request, _ http.Handler) { <-r.Context().Done() })
	i := NewIssuer(w.cfg)
	_, link := i.connect()
	if p := explain(i.readClock(t.Context(), link), "URL"); !strings.Contains(p.Text, "SSL_CERT_FILE") {
		t.Errorf("an unknown root: %+v", p)
	}
	i = NewIssuer(w.cfg)
	i.http.TLSClientConfig = w.trust()
	client, _ := i.connect()
	client.HTTPClient.Timeout = 50 * time.Millisecond
	_, err := client.GetDirectory(t.Context())
	if p := explain(err, "URL"); p.Reason != reasonAuthority || !strings.Contains(p.Text, "at URL doesn't answer in time") {
		t.Errorf("no answer: %+v", p)
	}
	i = NewIssuer(w.cfg)
	i.http.TLSClientConfig = w.trust()
	i.http.TLSClientConfig.Time = func() time.Time { return time.Now().AddDate(-1, 0, 0) }
	_, link = i.connect()
	if p := explain(i.readClock(t.Context(), link), "URL"); p.Reason != reasonClock {
		t.Errorf("a clock that is a year behind: %+v", p)
	}
}

func TestExternalAccountIsBound(t *testing.T) {
	t.Parallel()
	w := newWorld(t, sites{hosts: []string{site}})
	key := bytes.Repeat([]byte{0xfb, 0xff}, 16)
	w.authority = pebble.Start(t, pebble.Config{ExternalKey: base64.RawURLEncoding.EncodeToString(key)})
	w.authority.Name(w.ip, site)
	w.cfg.Authority = w.authority.URL
	_, stop := w.issue()
	w.fails(site, reasonRefused)
	stop()
	var err error
	w.cfg.External, err = ParseExternalAccount(pebble.ExternalID + ":" + base64.StdEncoding.EncodeToString(key) + "\n")
	if err != nil {
		t.Fatal(err)
	}
	w.edit(site, func(r *record) { *r = record{Host: site} })
	w.issue()
	w.held(site, nil)
}
