package autotls

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// attemptTimeout limits an attempt. The next one continues its order.
	attemptTimeout = 2 * time.Minute
	// pollEvery is the pause between two questions whether the authority has finished a step.
	pollEvery = time.Second
	// adviceEvery is how often the authority is asked whether a certificate should be renewed early.
	adviceEvery = 6 * time.Hour
)

// errEarly means that an attempt was only due by this host's clock.
var errEarly = errors.New("not due yet")

// attempt gets one certificate. It owns the record of its name while it runs.
type attempt struct {
	term    *term
	record  record
	link    *transport
	client  *acme.Client
	account acme.Account
	missed  string // the name of a node that has not got the challenge

	published string // the answer that may be in DNS
}

// run makes the attempt and records its result. It returns only errOutdated.
func (a *attempt) run(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	before := a.record
	if o := before.Order; o != nil && o.Method == byDNS {
		a.published = o.Answer
	}
	err := a.obtain(limited)
	switch {
	case ctx.Err() != nil:
		return nil // the next issuer continues
	case errors.Is(err, errOutdated):
		return err
	case errors.Is(err, errEarly):
		a.record.Outages = before.Outages
	case errors.Is(err, errDenied):
		a.record.Denied, a.record.Problem, a.record.Outages = true, problem{}, streak{}
	case err != nil:
		a.fail(err)
	}
	a.retract(ctx)
	if unsaved := a.save(ctx); errors.Is(unsaved, errOutdated) {
		return unsaved
	} else if unsaved != nil && ctx.Err() == nil {
		a.term.cfg.Log.WarnContext(ctx, "could not store the result of an order for a certificate", "host", before.Host, "err", unsaved)
	}
	if ctx.Err() == nil && !errors.Is(err, errEarly) && !errors.Is(err, errDenied) {
		a.announce(ctx, before.Certificate != nil)
	}
	return nil
}

func (a *attempt) obtain(ctx context.Context) (err error) {
	r, before := &a.record, a.record
	r.Outages, r.DNS = streak{r.Outages.Count + 1, a.term.clock.now()}, a.term.cfg.DNS.Revision(r.Host)
	if err := a.save(ctx); err != nil {
		return err
	}
	if r.Order == nil && !isWildcard(r.Host) && a.term.cfg.Sites.Match(r.Host) != r.Host {
		if err := a.term.allow(ctx, r.Host); err != nil {
			return err
		}
	}
	if err := a.term.readClock(ctx, a.link); err != nil {
		return err
	}
	if now := a.term.clock.now(); before.due(now).After(now.Add(tolerance)) {
		return errEarly
	}
	if a.account, err = a.term.account.open(ctx, a.client, false); err != nil {
		return err
	}
	var o acme.Order
	if r.Order != nil {
		o, err = a.client.GetOrder(ctx, a.account, acme.Order{Location: r.Order.URL})
	} else {
		o, err = a.place(ctx, before.Problem == problem{} && before.Outages.Count == 0)
	}
	if err != nil {
		return err
	}
	return a.complete(ctx, o)
}

// place begins an order. The first one of a renewal names the old certificate, which exempts it
// from rate limits. Later ones don't, because that may be why the first was refused.
func (a *attempt) place(ctx context.Context, first bool) (acme.Order, error) {
	r := &a.record
	wish := acme.Order{Identifiers: []acme.Identifier{{Type: "dns", Value: r.Host}}}
	directory, err := a.client.GetDirectory(ctx)
	if err != nil {
		return wish, err
	}
	if old, ok := a.leaf(); ok && first && directory.RenewalInfo != "" {
		wish.Replaces, _ = acme.ARIUniqueIdentifier(old) // empty if it has none
	}
	key, err := newKey()
	if err != nil {
		return wish, err
	}
	earlier := r.Ordered
	r.Ordered = noted(earlier, a.term.clock.now(), orderSpan)
	if err := a.save(ctx); err != nil {
		r.Ordered = earlier
		return wish, err
	}
	o, err := a.client.NewOrder(ctx, a.account, wish)
	if said, _ := answerIn(err); said.Type == acme.ProblemTypeAccountDoesNotExist {
		if a.account, err = a.term.account.open(ctx, a.client, true); err == nil {
			wish.Replaces = ""
			o, err = a.client.NewOrder(ctx, a.account, wish)
		}
	}
	if _, answered := answerIn(err); answered { // so there is no order
		r.Ordered = earlier
	}
	if err != nil {
		return o, err
	}
	r.Order = &order{URL: o.Location, Key: key}
	return o, a.save(ctx)
}

// complete leads an order from any state to its certificate.
func (a *attempt) complete(ctx context.Context, o acme.Order) (err error) {
	for {
		was := o.Status
		switch o.Status {
		case acme.StatusValid:
			return a.download(ctx, o)
		case acme.StatusReady:
			o, err = a.finalize(ctx, o)
		case acme.StatusPending:
			err = a.authorize(ctx, o, true)
		case acme.StatusProcessing:
		default:
			if err := a.authorize(ctx, o, false); err != nil {
				return err
			}
			return refused(*cmp.Or(o.Error, &acme.Problem{Detail: "the order is " + o.Status}))
		}
		if err == nil && o.Status == was {
			o, err = a.client.GetOrder(ctx, a.account, o)
		}
		if err == nil && o.Status == was {
			retry.Pause(ctx, pollEvery)
			err = ctx.Err()
		}
		if err != nil {
			return err
		}
	}
}

// authorize returns an error if the authority doesn't believe that the name leads to this cluster.
// With prove, it offers the proof and waits for the verdict.
func (a *attempt) authorize(ctx context.Context, o acme.Order, prove bool) error {
	for _, url := range o.Authorizations {
		authz, err := a.client.GetAuthorization(ctx, a.account, url)
		if err == nil && prove && authz.Status == acme.StatusPending {
			if err = a.prove(ctx, authz); err == nil {
				authz, err = a.client.PollAuthorization(ctx, a.account, authz)
			}
		}
		for _, c := range authz.Challenges {
			if c.Error != nil && authz.Status == acme.StatusInvalid {
				return unmet(a.record.Host, c.Type, *c.Error)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// prove lets all nodes know the answer to a challenge, and then lets the authority ask for it.
func (a *attempt) prove(ctx context.Context, authz acme.Authorization) error {
	if r := a.record; isWildcard(r.Host) || r.Order.Method == byDNS || r.Order.Method == "" && r.ByDNS && r.DNS != "" {
		return a.proveByDNS(ctx, authz)
	}
	a.term.cfg.DNS.Await(ctx, a.record.Host)
	o, at := *a.record.Order, -1
	for _, method := range []string{o.Method, a.record.method(a.term.cfg.PlainHTTP), byHTTP, byTLS} {
		if at = slices.IndexFunc(authz.Challenges, func(c acme.Challenge) bool { return c.Type == method }); at >= 0 {
			break
		}
	}
	if at < 0 {
		return problemf(reasonRefused, "The authority offers neither the challenge %s nor %s for this name.", byHTTP, byTLS)
	}
	c := authz.Challenges[at]
	o.Method, o.Token, o.Answer = c.Type, c.Token, c.KeyAuthorization
	a.record.Order = &o
	if err := a.save(ctx); err != nil {
		return err
	}
	if c.Status != acme.StatusPending { // an earlier attempt got this far
		return nil
	}
	a.missed = a.term.courier.await(ctx)
	_, err := a.client.InitiateChallenge(ctx, a.account, c)
	return err
}

func (a *attempt) finalize(ctx context.Context, o acme.Order) (acme.Order, error) {
	key, err := parseKey(a.record.Order.Key)
	if err != nil {
		return o, err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{a.record.Host}}, key)
	if err != nil {
		return o, err
	}
	return a.client.FinalizeOrder(ctx, a.account, o, request)
}

func (a *attempt) download(ctx context.Context, o acme.Order) error {
	r := &a.record
	chains, err := a.client.GetCertificateChain(ctx, a.account, o.Certificate)
	if err != nil {
		return err
	}
	text := slices.Concat(chains[0].ChainPEM, []byte("\n"), r.Order.Key)
	p, err := parsePair(r.Host, text)
	if err != nil {
		return problemf(reasonRefused, "The authority has sent a certificate that can't be used: %s", quote(err.Error()))
	}
	now, life := a.term.clock.now(), p.Leaf.NotAfter.Sub(p.Leaf.NotBefore)
	c := certificate{
		Pair: text, Fingerprint: p.fingerprint, NotBefore: p.Leaf.NotBefore, NotAfter: p.Leaf.NotAfter,
		RenewAt: p.Leaf.NotAfter.Add(-life / 3),
	}
	first := r.First
	if r.Certificate == nil {
		first = now
	}
	if method := r.Order.Method; method == byHTTP || method == byTLS {
		r.Method, r.ByDNS = method, false
	}
	*r = record{
		Host: r.Host, Certificate: c.advised(chains[0].RenewalInfo, now), Method: r.Method, ByDNS: r.ByDNS,
		Ordered: r.Ordered, Issued: noted(r.Issued, now, week), First: first, revision: r.revision,
	}
	return nil
}

// fail records why the attempt has failed, and thereby when the next one is due.
func (a *attempt) fail(err error) {
	r, now := &a.record, a.term.clock.now()
	p := explain(err, a.term.cfg.Authority)
	r.Outages.Last = now
	if !a.link.heldUntil.IsZero() {
		r.HeldUntil = a.link.heldUntil
	} else if p.Reason == reasonRateLimit {
		r.HeldUntil = now.Add(usualHold)
	}
	switch {
	case a.link.limited || p.Reason == reasonRateLimit:
		said, _ := answerIn(err)
		p = problemf(reasonRateLimit, "A rate limit of the authority is reached until %s. It says: %s",
			utc(r.HeldUntil), quote(said.Detail))
	case p.refusal():
		r.Order, r.Failures, r.Outages = nil, streak{r.Failures.Count + 1, now}, streak{}
	case r.Outages.Count > len(outagePauses): // the order itself may be stuck
		r.Order = nil
	case p.Method == byDNS && !isWildcard(r.Host): // the ports need no DNS service
		r.Order = nil
	}
	switch p.Method {
	case byHTTP:
		r.Method, r.ByDNS = byTLS, r.DNS != ""
	case byTLS:
		r.Method, r.ByDNS = byHTTP, r.DNS != ""
	case byDNS:
		r.ByDNS = false
	}
	if p.Method != "" && a.missed != "" {
		p.Text = fmt.Sprintf("Node %s could not be sent the challenge, which may be the cause. %s", a.missed, p.Text)
	}
	r.Problem = p.after(r.Problem)
}

// announce tells operators the result.
func (a *attempt) announce(ctx context.Context, renewal bool) {
	r, cfg := a.record, a.term.cfg
	if r.Problem.Text == "" {
		cfg.Log.InfoContext(ctx, "obtained a certificate for HTTPS", "host", r.Host, "expires_at", r.Certificate.NotAfter)
		cfg.Event(&pb.Event{Type: "certificate.obtained", Name: r.Host, Details: map[string]string{
			"expires_at": r.Certificate.NotAfter.Format(time.RFC3339), "renewal": fmt.Sprint(renewal),
		}})
		return
	}
	now := a.term.clock.now()
	due := r.due(now)
	cfg.Log.WarnContext(ctx, "could not obtain a certificate for HTTPS", "host", r.Host, "err", r.Problem.Text,
		"retry_in", due.Sub(now).Round(time.Second))
	cfg.Event(&pb.Event{Type: "certificate.failed", Name: r.Host, Details: map[string]string{
		"error": r.Problem.Text, "reason": r.Problem.Reason, "retry_at": due.Format(time.RFC3339),
	}})
}

// advise asks the authority whether the certificate should be renewed early, for example because it
// was revoked (RFC 9773). It returns only errOutdated.
func (a *attempt) advise(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	var advice acme.RenewalInfo
	var err error
	if leaf, ok := a.leaf(); ok {
		advice, err = a.client.GetRenewalInfo(limited, leaf)
	}
	a.record.Certificate = a.record.Certificate.advised(&advice, a.term.clock.now())
	if err = errors.Join(err, a.save(ctx)); errors.Is(err, errOutdated) {
		return err
	}
	if err != nil { // the usual time of renewal stays
		a.term.cfg.Log.DebugContext(ctx, "could not learn when to renew a certificate", "host", a.record.Host, "err", err)
	}
	return nil
}

// advised returns the certificate with the authority's advice, which may be nil or empty. Advice
// never postpones a renewal.
func (c certificate) advised(advice *acme.RenewalInfo, now time.Time) *certificate {
	c.AdviceAt = now.Add(adviceEvery)
	if advice != nil && advice.HasWindow() && advice.SuggestedWindow.End.Before(c.RenewAt) {
		c.RenewAt = advice.SelectedTime
	}
	return &c
}

// leaf returns the current certificate, if there is one.
func (a *attempt) leaf() (*x509.Certificate, bool) {
	if a.record.Certificate == nil {
		return nil, false
	}
	p, err := parsePair(a.record.Host, a.record.Certificate.Pair)
	if err != nil {
		return nil, false
	}
	return p.Leaf, true
}

// save stores the record. Even if that fails, this issuer and the nodes go by it.
func (a *attempt) save(ctx context.Context) error {
	err := a.term.store.write(ctx, hostPrefix+a.record.Host, a.record, &a.record.revision)
	if !errors.Is(err, errOutdated) {
		a.term.put(a.record)
	}
	return err
}
