package autotls

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/mholt/acmez/v3/acme"
)

// The types of challenges, on port 80, on port 443 and in DNS.
const (
	byHTTP = acme.ChallengeTypeHTTP01
	byTLS  = acme.ChallengeTypeTLSALPN01
	byDNS  = acme.ChallengeTypeDNS01
)

// The values of [pb.HostCertificate.Reason]. docs/reference/http.md explains them.
const (
	reasonDNS         = "dns"
	reasonDNSService  = "dns_service"
	reasonPort        = "port_closed"
	reasonWrongServer = "wrong_server"
	reasonRateLimit   = "rate_limit"
	reasonRefused     = "refused"
	reasonAuthority   = "authority_down"
	reasonClock       = "clock"
	reasonGuest       = "guest"
	reasonCluster     = "cluster"
)

const (
	// says precedes the authority's words about a challenge.
	says = " The authority says: "
	// maxQuote limits such words, in characters.
	maxQuote = 300
)

// tokenPath matches the path of a challenge, which would only distract people.
var tokenPath = regexp.MustCompile(`/\.well-known/acme-challenge/[\w-]+`)

// problem says why an attempt has failed, and what to do.
type problem struct {
	Reason string `json:"reason"`
	Text   string `json:"text"`
	// The type of the challenge that has failed, if one has.
	Method string `json:"method,omitempty"`
}

func (p problem) Error() string { return p.Text }

func problemf(reason, format string, args ...any) problem {
	return problem{Reason: reason, Text: fmt.Sprintf(format, args...)}
}

// by returns the problem as one of a type of challenge.
func (p problem) by(method string) problem {
	p.Method = method
	return p
}

// refusal reports whether the authority has said no. Then the order is over.
func (p problem) refusal() bool {
	switch p.Reason {
	case reasonDNS, reasonPort, reasonWrongServer, reasonRefused:
		return true
	}
	return false
}

// after returns the problem to show if p follows another one. Port 443 and DNS are only further
// choices, so their failures don't hide that of port 80.
func (p problem) after(before problem) problem {
	const also, alsoInDNS = " The check on port 443 fails, too: ", " The check in DNS fails, too: "
	if p.Method == byDNS && (before.Method == byHTTP || before.Method == byTLS) {
		first, _, _ := strings.Cut(before.Text, alsoInDNS)
		before.Text = first + alsoInDNS + p.Text
		return before
	}
	if p.Method != byTLS || before.Method != byHTTP || (p.Reason == reasonDNS) != (before.Reason == reasonDNS) {
		return p
	}
	first, _, _ := strings.Cut(before.Text, also)
	_, words, _ := strings.Cut(p.Text, says)
	before.Text = first + also + words
	return before
}

// explain returns the problem behind the error of an attempt.
func explain(err error, authority string) problem {
	if known, ok := errors.AsType[problem](err); ok {
		return known
	}
	said, answered := answerIn(err)
	invalid, _ := errors.AsType[x509.CertificateInvalidError](err)
	_, untrusted := errors.AsType[x509.UnknownAuthorityError](err)
	switch {
	case answered && said.Type == acme.ProblemTypeRateLimited:
		return problemf(reasonRateLimit, "A rate limit of the authority is reached. It says: %s", quote(said.Detail))
	case answered && said.Status < 500 && said.Type != acme.ProblemTypeBadNonce && said.Type != acme.ProblemTypeServerInternal:
		return refused(said)
	case answered:
		return problemf(reasonAuthority, "The authority at %s has a problem of its own. It says: %s", authority, quote(said.Detail))
	case invalid.Cert != nil && invalid.Reason == x509.Expired:
		return problemf(reasonClock, "The authority's own certificate is valid from %s to %s, but this host's clock says %s. "+
			"Check the clock.", utc(invalid.Cert.NotBefore), utc(invalid.Cert.NotAfter), utc(time.Now()))
	case untrusted:
		return problemf(reasonAuthority, "This host doesn't trust the certificate of %s. Install the system's root certificates, "+
			"or name the authority's root in the environment variable SSL_CERT_FILE.", authority)
	case errors.Is(err, context.DeadlineExceeded):
		return problemf(reasonAuthority, "The authority at %s doesn't answer in time. Check its status, and that the voters may "+
			"connect to it.", authority)
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	return problemf(reasonAuthority, "The authority at %s can't be used. Check that URL, its status, and that the voters may "+
		"connect to it. The error is: %s", authority, quote(err.Error()))
}

// answerIn returns the authority's answer that an error contains.
func answerIn(err error) (acme.Problem, bool) {
	if ofOrder, _ := errors.AsType[*acme.Problem](err); ofOrder != nil {
		return *ofOrder, true
	}
	return errors.AsType[acme.Problem](err)
}

func refused(said acme.Problem) problem {
	advice := "The authority refuses the order."
	switch said.Type {
	case acme.ProblemTypeCAA:
		advice = "A CAA record in DNS forbids this authority to issue the certificate. Change the record."
	case acme.ProblemTypeRejectedIdentifier:
		advice = "The authority issues no certificate for this name. Use a public name, or a certificate in --ingress-tls."
	case acme.ProblemTypeInvalidContact, acme.ProblemTypeUnsupportedContact:
		advice = "The authority rejects the e-mail address. Correct --ingress-acme."
	case acme.ProblemTypeExternalAccountRequired:
		advice = "The authority wants an external account. Give all voters its key with --ingress-acme-eab."
	}
	return problemf(reasonRefused, "%s It says: %s", advice, quote(said.Detail))
}

// unmet returns the problem of a challenge that has failed. Authorities don't agree on the types of
// these errors, so their words count, too.
func unmet(host, method string, said acme.Problem) (p problem) {
	port, words := 80, strings.ToLower(said.Detail)
	if method == byTLS {
		port = 443
	}
	switch {
	case said.Type == acme.ProblemTypeCAA:
		return refused(said)
	case method == byDNS:
		p = problemf(reasonDNS, "The authority can't find the TXT record for %s. Check that the service in `wasmatrix dns status` "+
			"answers for the zone, or raise the option propagation of its URL.", host)
	case said.Type == acme.ProblemTypeDNS || strings.Contains(words, "could not resolve"):
		p = problemf(reasonDNS, "DNS has no usable address for %s. Add an A or AAAA record that points to this cluster.", host)
	case said.Type == acme.ProblemTypeConnection || strings.Contains(words, "failed to connect"):
		p = problemf(reasonPort, "Port %d of %s is closed. Open it in the firewall, and check that DNS points to this cluster.",
			port, host)
	default:
		p = problemf(reasonWrongServer, "DNS for %s points elsewhere: another server answers on port %d. Point all its A and AAAA "+
			"records to this cluster. Behind a CDN, let it pass port 80 on, or run `wasmatrix dns set`.", host, port)
	}
	p.Text, p.Method = p.Text+says+quote(tokenPath.ReplaceAllString(said.Detail, "/…")), method
	return p
}

// quote returns the words of somebody else as one short sentence. They may contain whatever a
// stranger's server has answered.
func quote(text string) string {
	words := []rune(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " "))
	if len(words) > maxQuote {
		return string(words[:maxQuote]) + "…"
	}
	return strings.TrimSuffix(cmp.Or(string(words), "nothing"), ".") + "."
}

func utc(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
