package autotls

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// leadCheck is how often a node checks whether it leads the replicated keys.
	leadCheck = 500 * time.Millisecond
	// requestTimeout limits one request to the authority, and askTimeout one to a guest.
	requestTimeout = 20 * time.Second
	askTimeout     = 5 * time.Second
)

// errDenied means that a name below a wildcard route may not get a certificate.
var errDenied = rpc.Errorf(rpc.PermissionDenied, "neither --ingress-acme-allow nor --ingress-acme-ask allows this name")

// Issuer orders and renews certificates while its node leads the replicated keys.
type Issuer struct {
	cfg     Config
	http    *http.Transport
	clock   clock
	skewed  atomic.Bool          // the log has said that this host's clock is wrong
	current atomic.Pointer[term] // nil while this node doesn't lead
}

// NewIssuer returns an issuer. It does nothing before Run.
func NewIssuer(cfg Config) *Issuer {
	return &Issuer{cfg: cfg, http: &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute}}
}

// Run works whenever this node leads the replicated keys, until ctx ends.
func (i *Issuer) Run(ctx context.Context) error {
	defer i.http.CloseIdleConnections()
	for retry.Pause(ctx, leadCheck) {
		if !i.cfg.Leads() {
			continue
		}
		if err := i.lead(ctx); err != nil && ctx.Err() == nil && i.cfg.Leads() {
			i.cfg.Log.WarnContext(ctx, "could not look after the certificates for HTTPS; retrying", "err", err)
			retry.Pause(ctx, 4*leadCheck) // the loop notices the end of ctx
		}
	}
	return nil
}

// lead works until this node no longer leads, or what it has read is outdated.
func (i *Issuer) lead(ctx context.Context) error {
	t, err := newTerm(ctx, i)
	if err != nil {
		return err
	}
	i.current.Store(t)
	defer i.current.Store(nil)
	if err := t.run(ctx); !errors.Is(err, errOutdated) {
		return err
	}
	return nil
}

// connect returns a client for one attempt.
func (i *Issuer) connect() (*acme.Client, *transport) {
	link := &transport{next: i.http, clock: &i.clock}
	return &acme.Client{
		Directory: i.cfg.Authority, HTTPClient: &http.Client{Transport: link, Timeout: requestTimeout},
		UserAgent: i.userAgent(), PollInterval: pollEvery,
	}, link
}

func (i *Issuer) userAgent() string { return "wasmatrix/" + i.cfg.Version }

// readClock learns the authority's time.
func (i *Issuer) readClock(ctx context.Context, link *transport) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, i.cfg.Authority, http.NoBody)
	if err != nil {
		return err
	}
	req.Header.Set("User-Agent", i.userAgent())
	resp, err := link.RoundTrip(req)
	if err != nil {
		return err
	}
	skew := time.Since(i.clock.now())
	if wrong := skew.Abs() > tolerance; i.skewed.Swap(wrong) != wrong && wrong {
		i.cfg.Log.WarnContext(ctx, "this host's clock differs from that of the ACME authority, which counts for certificates; "+
			"correct it, for example with NTP", "duration", skew.Round(time.Minute))
	}
	return resp.Body.Close()
}

// allow returns errDenied unless a name below a wildcard route may get a certificate. A guest must
// answer with the name, because many answer all paths with status 200.
func (i *Issuer) allow(ctx context.Context, name string) error {
	if !i.cfg.mayDemand(name) {
		return errDenied
	}
	if slices.Contains(i.cfg.Allow, name) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	question := url.URL{Scheme: "https", Host: name, Path: i.cfg.Ask, RawQuery: "domain=" + name}
	status, body, err := i.cfg.Sites.Get(ctx, question.String())
	if err == nil && status >= http.StatusInternalServerError {
		err = fmt.Errorf("status %d", status)
	}
	switch {
	case err != nil:
		return problemf(reasonGuest, "The guest at %s can't say whether this name is allowed; see `wasmatrix logs`. The error is: %s",
			i.cfg.Ask, quote(err.Error()))
	case status != http.StatusOK || strings.TrimSpace(body) != name:
		return errDenied
	}
	return nil
}
