package autotls

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/freeport"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/kv"
)

// sites are routes that never change, with a guest.
type sites struct {
	hosts []string
	guest func(url string) (status int, body string)
}

func (s sites) Hosts() ([]string, <-chan struct{}, bool) { return s.hosts, nil, true }
func (sites) HasFile(string) bool                        { return false }

func (s sites) Match(name string) string {
	_, domain, _ := strings.Cut(name, ".")
	for _, host := range []string{name, "*." + domain} {
		if slices.Contains(s.hosts, host) {
			return host
		}
	}
	return ""
}

func (s sites) Get(_ context.Context, url string) (int, string, error) {
	status, body := s.guest(url)
	return status, body, nil
}

// noDNS is a cluster without access to its zones.
type noDNS struct{ DNS }

func (noDNS) Wildcards() []string           { return nil }
func (noDNS) Revision(string) string        { return "" }
func (noDNS) Await(context.Context, string) {}

// world is one node's keeper with an authority and keys in memory. Issuers come and go.
type world struct {
	t         *testing.T
	authority *pebble.Authority
	cfg       Config
	keeper    *Keeper
	ip        string
}

var (
	worlds atomic.Int32
	// onlyAddress is held by the world that has 127.0.0.1, because the authority's ports are fixed.
	onlyAddress sync.Mutex
)

func newWorld(t *testing.T, routes sites) *world {
	t.Helper()
	keys, err := kv.Open(t.Context(), kv.Config{Backend: capability.Backend{Scheme: "memory"}})
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, ip: fmt.Sprintf("127.93.%d.%d", os.Getpid()%250, worlds.Add(1)%250+1)}
	if freeport.OneAddress() {
		onlyAddress.Lock()
		t.Cleanup(onlyAddress.Unlock)
		w.ip = "127.0.0.1"
	}
	w.authority = pebble.Start(t, pebble.Config{})
	w.authority.Name(w.ip, routes.hosts...)
	w.cfg = Config{
		Settings: Settings{Email: "me@example.test", Authority: w.authority.URL, Ask: "/allowed"},
		Self:     Node{ID: "n1"}, Dir: t.TempDir(), PlainHTTP: true, Sites: routes, Keys: keys, Leads: func() bool { return true },
		Nodes: func() []Node { return []Node{{ID: "n1"}} }, Event: func(*pb.Event) {}, Log: slog.New(slog.DiscardHandler),
		Dial: func(string, string) grpc.ClientConnInterface { return direct{keeper: w.keeper} }, DNS: noDNS{},
	}
	if w.keeper, err = NewKeeper(w.cfg); err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", fmt.Sprintf("%s:%d", w.ip, pebble.HTTPPort))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		host, _, _ := net.SplitHostPort(r.Host)
		answer, _ := w.keeper.ProveByHTTP(host, path.Base(r.URL.Path))
		fmt.Fprint(out, answer)
	})}
	go server.Serve(ln) //nolint:errcheck // it ends with the test
	t.Cleanup(func() { _ = server.Close() })
	return w
}

// direct calls a keeper without a network.
type direct struct {
	grpc.ClientConnInterface

	keeper *Keeper
}

func (d direct) Invoke(ctx context.Context, _ string, req, resp any, _ ...grpc.CallOption) error {
	proto.Merge(resp.(proto.Message), d.keeper.set(ctx, req.(*pb.SetCertificatesRequest)))
	return nil
}

func (w *world) trust() *tls.Config { return &tls.Config{RootCAs: w.authority.Own} }

// issue starts an issuer, and returns the function that ends it.
func (w *world) issue() (i *Issuer, stop func()) {
	i = NewIssuer(w.cfg)
	i.http.TLSClientConfig = w.trust()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = i.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	w.t.Cleanup(stop)
	rig.Wait(w.t, "the issuer", time.Minute, func() error { return rig.Want("leading", i.current.Load() != nil, true) })
	return i, stop
}

// edit changes a stored record while no issuer runs.
func (w *world) edit(host string, change func(*record)) {
	w.t.Helper()
	s, r := newStore(w.cfg.Keys, w.cfg.Authority), record{Host: host}
	revision, err := s.read(w.t.Context(), hostPrefix+host, &r)
	if change(&r); err == nil {
		err = s.write(w.t.Context(), hostPrefix+host, r, &revision)
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// held waits until the keeper has a certificate other than old, and returns it.
func (w *world) held(host string, old *pair) (p *pair) {
	w.t.Helper()
	rig.Wait(w.t, "a certificate for "+host, time.Minute, func() error {
		var listed *pb.HostCertificate
		if p, listed, _ = w.keeper.lookup(host); p == nil || old != nil && p.fingerprint == old.fingerprint {
			return errors.New(listed.String())
		}
		return nil
	})
	return p
}

// fails waits until the keeper lists a host with a reason.
func (w *world) fails(host, reason string) {
	w.t.Helper()
	rig.Wait(w.t, host+" to fail", time.Minute, func() error {
		_, listed, _ := w.keeper.lookup(host)
		return rig.Want("the reason", listed.GetReason(), reason)
	})
}

func (w *world) wantAccepted(kind string, want int) {
	w.t.Helper()
	if got := w.authority.Accepted(kind); got != want {
		w.t.Errorf("the authority has accepted %d requests for %s, want %d", got, kind, want)
	}
}
