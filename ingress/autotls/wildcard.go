package autotls

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"
)

// DNS is the cluster's access to its zones.
type DNS interface {
	// Wildcards returns the wildcards that should have a certificate, such as *.example.com.
	Wildcards() []string
	// Revision returns a text that changes with the settings for a name, or "" if it has none.
	Revision(name string) string
	// Await waits while a name is about to get its records.
	Await(ctx context.Context, name string)
	// Prove publishes the answer to a challenge, and Retract removes it. Both can be repeated.
	Prove(ctx context.Context, name, answer string) error
	Retract(ctx context.Context, name, answer string) error
}

// wildcardOf returns the only wildcard whose certificate is valid for a name.
func wildcardOf(name string) string {
	_, domain, _ := strings.Cut(name, ".")
	return "*." + domain
}

// covers reports whether a wildcard's record makes an order for a name below it unnecessary. If the
// wildcard fails, the name gets its own certificate in time.
func (r record) covers(name record, now time.Time) bool {
	if c := r.Certificate; c != nil {
		return r.Problem.Text == "" || c.NotAfter.Sub(now) > c.NotAfter.Sub(c.NotBefore)/6
	}
	return r.Problem.Text == "" && name.Certificate == nil
}

// proveByDNS publishes the answer to a challenge in DNS, and then lets the authority look it up.
func (a *attempt) proveByDNS(ctx context.Context, authz acme.Authorization) error {
	at := slices.IndexFunc(authz.Challenges, func(c acme.Challenge) bool { return c.Type == byDNS })
	if at < 0 {
		return problemf(reasonRefused, "The authority doesn't offer the challenge %s, which a wildcard needs.", byDNS).by(byDNS)
	}
	o, c := *a.record.Order, authz.Challenges[at]
	o.Method, o.Answer = byDNS, c.DNS01KeyAuthorization()
	a.record.Order, a.published = &o, o.Answer
	if err := a.save(ctx); err != nil || c.Status != acme.StatusPending {
		return err
	}
	if err := a.term.cfg.DNS.Prove(ctx, a.record.Host, o.Answer); err != nil {
		return problemf(reasonDNSService, "The challenge can't be answered in DNS: %s", quote(err.Error())).by(byDNS)
	}
	_, err := a.client.InitiateChallenge(ctx, a.account, c)
	return err
}

// retract removes the answer from DNS if the order has ended. It runs before that end is stored, so
// the next issuer repeats it after a crash.
func (a *attempt) retract(ctx context.Context) {
	if a.published == "" || a.record.Order != nil {
		return
	}
	if err := a.term.cfg.DNS.Retract(ctx, a.record.Host, a.published); err != nil {
		a.term.cfg.Log.WarnContext(ctx, "could not remove the answer to a challenge from DNS; it is harmless, and you can delete it",
			"host", a.record.Host, "err", err)
	}
}
