package autotls

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// handshakeWait is how long a client waits for a certificate that is being ordered. The ingress
	// allows a handshake ten seconds.
	handshakeWait = 8 * time.Second
	// silence is the time without a call after which the issuer counts as missing.
	silence = 30 * time.Second
	// pairsAtOnce limits the certificates in one call, and mostListed those that users see of a
	// wildcard route.
	pairsAtOnce = 50
	mostListed  = 100
)

// Keeper holds the certificates and challenges on a node.
type Keeper struct {
	cfg     Config
	disk    disk
	demands *demands

	setting sync.Mutex // held while a call of the issuer is applied; taken before mu

	mu         sync.RWMutex // guards the fields below
	pairs      map[string]*pair
	list       map[string]*pb.HostCertificate
	version    uint64 // of the list
	challenges map[string]*challenge
	issuer     Node
	heard      time.Time     // when the issuer last called, or the node started
	changed    chan struct{} // closed and replaced after each call
}

// challenge is an open challenge. Both ports answer it.
type challenge struct {
	token, answer string
	certificate   func() (*tls.Certificate, error)
}

// NewKeeper returns a keeper with the certificates on the node's disk.
func NewKeeper(cfg Config) (*Keeper, error) {
	k := &Keeper{cfg: cfg, disk: disk{dir: cfg.Dir, log: cfg.Log}, heard: time.Now(), changed: make(chan struct{})}
	k.demands = newDemands(cfg.Allow, k.request)
	var err error
	if k.pairs, err = k.disk.load(); err != nil {
		return nil, fmt.Errorf("read the certificates for HTTPS: %w", err)
	}
	return k, nil
}

// Run passes the wishes of clients on to the issuer, until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	k.demands.run(ctx)
	return nil
}

// Certificate returns the certificate for a handshake, or nil. If one is about to arrive, it waits.
// It doesn't compare certificates with this host's clock, which may be wrong.
func (k *Keeper) Certificate(hello *tls.ClientHelloInfo) *tls.Certificate {
	name := Normal(hello.ServerName)
	p, listed, _ := k.lookup(name)
	var wish *demand
	if listed == nil && k.cfg.mayDemand(name) {
		wish = k.demands.add(name)
	}
	if p != nil {
		return &p.Certificate
	}
	if listed == nil && wish == nil && (k.cfg.Sites.Match(name) != name || !Certifiable(name)) {
		return nil
	}
	ctx, cancel := context.WithTimeout(hello.Context(), handshakeWait)
	defer cancel()
	if wish != nil && !wish.granted(ctx) {
		return nil
	}
	for {
		p, listed, changed := k.lookup(name)
		if p != nil {
			return &p.Certificate
		}
		if listed.GetState() == stateFailed || listed.GetState() == stateFile {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// lookup returns the certificate of a name or of its wildcard, and what the issuer says about it.
func (k *Keeper) lookup(name string) (*pair, *pb.HostCertificate, <-chan struct{}) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	p, listed, wildcard := k.pairs[name], k.list[name], wildcardOf(name)
	if listed == nil && k.list[wildcard].GetError() == "" { // after an error, the name may demand its own
		listed = k.list[wildcard]
	}
	// The issuer renews only what it lists. Without a list, the certificate that lasts longer wins.
	if w := k.pairs[wildcard]; w != nil &&
		(p == nil || k.list[name] == nil && (k.list[wildcard] != nil || w.Leaf.NotAfter.After(p.Leaf.NotAfter))) {
		p = w
	}
	return p, listed, k.changed
}

// ProveByTLS returns the certificate that answers a challenge on the port for HTTPS.
func (k *Keeper) ProveByTLS(host string) (*tls.Certificate, error) {
	k.mu.RLock()
	c := k.challenges[Normal(host)]
	k.mu.RUnlock()
	if c == nil {
		return nil, errors.New("there is no challenge for this name")
	}
	return c.certificate()
}

// ProveByHTTP returns the answer to a challenge in plain HTTP, or "". ours reports whether the
// cluster orders the certificates of that host.
func (k *Keeper) ProveByHTTP(host, token string) (answer string, ours bool) {
	host = Normal(host)
	k.mu.RLock()
	defer k.mu.RUnlock()
	if c := k.challenges[host]; c != nil && c.token == token {
		return c.answer, true
	}
	return "", k.list[host] != nil && k.list[host].GetState() != stateFile
}

// Describe returns the certificates for the host of a route.
func (k *Keeper) Describe(host string) (all []*pb.HostCertificate) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	if isWildcard(host) {
		for name, listed := range k.list {
			if k.cfg.Sites.Match(name) == host {
				all = append(all, listed)
			}
		}
		slices.SortFunc(all, func(a, b *pb.HostCertificate) int {
			return cmp.Or(strings.Compare(b.GetReason(), a.GetReason()), strings.Compare(a.GetHost(), b.GetHost()))
		})
		return all[:min(len(all), mostListed)]
	}
	if !Certifiable(host) {
		return nil
	}
	if shared := k.list[wildcardOf(host)]; shared != nil && k.list[host] == nil {
		host = shared.GetHost()
	} else if shared.GetError() != "" { // no route shows the wildcard of previews
		all = append(all, shared)
	}
	listed := cmp.Or(k.list[host], &pb.HostCertificate{Host: host, State: statePending})
	if time.Since(k.heard) < silence || listed.GetState() == stateFile {
		return append(all, listed)
	}
	stale := &pb.HostCertificate{
		Host: host, State: stateFailed, Reason: reasonCluster,
		Error: "No node orders or renews certificates. That needs a majority of the voters, and --ingress-acme on all voters.",
	}
	if p := k.pairs[host]; p != nil {
		stale.State, stale.ExpiresAt, stale.Fingerprint = stateValid, stamp(p.Leaf.NotAfter), p.fingerprint
		if time.Now().After(p.Leaf.NotAfter) {
			stale.State = stateExpired
		}
	}
	return []*pb.HostCertificate{stale}
}

// set applies a call of the issuer. If that of a deposed issuer arrives late, the current one
// notices the other version at its next call.
func (k *Keeper) set(ctx context.Context, req *pb.SetCertificatesRequest) *pb.SetCertificatesResponse {
	k.setting.Lock()
	defer k.setting.Unlock()
	arrived := map[string]*pair{}
	for host, text := range req.GetPairs() {
		p, err := parsePair(host, text)
		if err != nil || !Certifiable(strings.TrimPrefix(host, "*.")) {
			k.cfg.Log.ErrorContext(ctx, "received an invalid certificate for HTTPS", "host", host, "err", err)
			continue
		}
		arrived[host] = p
		k.disk.keep(host, text)
	}
	k.disk.flush(ctx) // first, so that a certificate that clients have seen survives a crash
	resp, dropped := k.take(req, arrived)
	k.disk.remove(ctx, dropped)
	return resp
}

// take updates the memory. It returns the hosts whose certificates it has dropped: those that are
// neither listed nor valid. Others stay, because an issuer may have lost its keys.
func (k *Keeper) take(req *pb.SetCertificatesRequest, arrived map[string]*pair) (*pb.SetCertificatesResponse, []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.issuer, k.heard = Node{ID: req.GetIssuerId(), Addr: req.GetIssuerAddr()}, time.Now()
	k.challenges = map[string]*challenge{}
	for _, c := range req.GetChallenges() {
		k.challenges[c.GetHost()] = &challenge{c.GetToken(), c.GetAnswer(), sync.OnceValues(func() (*tls.Certificate, error) {
			return acmez.TLSALPN01ChallengeCert(acme.Challenge{
				Identifier: acme.Identifier{Type: "dns", Value: c.GetHost()}, KeyAuthorization: c.GetAnswer(),
			})
		})}
	}
	maps.Copy(k.pairs, arrived)
	if req.GetList() != nil {
		k.version, k.list = req.GetVersion(), map[string]*pb.HostCertificate{}
		for _, listed := range req.GetList().GetHosts() {
			k.list[listed.GetHost()] = listed
		}
	}
	var dropped []string
	for host, p := range k.pairs {
		if k.list != nil && k.list[host] == nil && time.Since(p.Leaf.NotAfter) > 2*day {
			delete(k.pairs, host)
			dropped = append(dropped, host)
		}
	}
	resp := &pb.SetCertificatesResponse{Version: k.version}
	for host, listed := range k.list {
		if p := k.pairs[host]; listed.GetFingerprint() != "" && (p == nil || p.fingerprint != listed.GetFingerprint()) {
			resp.Missing = append(resp.Missing, host)
		}
	}
	slices.Sort(resp.Missing)
	resp.Missing = resp.Missing[:min(len(resp.Missing), pairsAtOnce)]
	close(k.changed)
	k.changed = make(chan struct{})
	return resp, dropped
}
