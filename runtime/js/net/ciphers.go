package jsnet

import (
	"crypto/tls"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// longestList limits the options ciphers and ecdhCurve in bytes.
const longestList = 8 << 10

var curves = map[string]tls.CurveID{
	"x25519": tls.X25519, "x25519mlkem768": tls.X25519MLKEM768, "p-256": tls.CurveP256, "prime256v1": tls.CurveP256,
	"secp256r1": tls.CurveP256, "p-384": tls.CurveP384, "secp384r1": tls.CurveP384,
	"p-521": tls.CurveP521, "secp521r1": tls.CurveP521,
}

// restrict limits a configuration to the ciphers and curves of the options.
func (o *tlsOptions) restrict(config *tls.Config) error {
	if len(o.Ciphers)+len(o.Curves) > longestList {
		return native.TypeError("the options ciphers and ecdhCurve have more than %d characters", longestList)
	}
	for name := range strings.SplitSeq(strings.ToLower(o.Curves), ":") {
		if id, ok := curves[name]; ok {
			config.CurvePreferences = append(config.CurvePreferences, id)
		}
	}
	if o.Curves != "" && config.CurvePreferences == nil {
		return native.TypeError("wasmatrix has none of the curves %.100q: add X25519, P-256, P-384 or P-521", o.Curves)
	}
	if o.Ciphers != "" {
		config.CipherSuites = suitesOf(o.Ciphers)
	}
	return nil
}

// limitsCiphers reports whether a list rules out one of the node's suites.
func limitsCiphers(c *native.Call) (any, error) {
	list := c.Text(0)
	return len(list) > longestList || len(suitesOf(list)) < len(tls.CipherSuites()), nil
}

// suitesOf returns the suites that a list with the names of OpenSSL allows.
func suitesOf(list string) (ids []uint16) {
	rules := strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(":, @", r) })
	for _, suite := range tls.CipherSuites() {
		// Go always offers all suites of TLS 1.3.
		if slices.Contains(suite.SupportedVersions, tls.VersionTLS13) || selects(rules, namesOf(suite.Name)) {
			ids = append(ids, suite.ID)
		}
	}
	return ids
}

var opensslSpelling = strings.NewReplacer(
	"TLS_", "", "WITH_", "", "AES_", "AES", "CBC_", "", "POLY1305_SHA256", "POLY1305", "_", "-")

// namesOf returns OpenSSL's name for a suite of TLS 1.2, and the names of its groups.
func namesOf(suite string) []string {
	name := opensslSpelling.Replace(suite)
	names := append(strings.Fields("ALL DEFAULT HIGH ECDH ECDHE EECDH kECDHE kEECDH"), name)
	for part := range strings.SplitSeq(name, "-") {
		names = append(names, strings.Fields(groups[part])...)
	}
	return names
}

// groups has the groups to which a part of a suite's name assigns it. Many settings for mail have
// SSLv3, which gets the oldest suites that Go considers secure.
var groups = map[string]string{
	"RSA": "aRSA", "ECDSA": "ECDSA aECDSA", "AES128": "AES AES128", "AES256": "AES AES256", "GCM": "AESGCM TLSv1.2",
	"CHACHA20": "CHACHA20 TLSv1.2", "SHA": "SHA SHA1 CBC TLSv1 TLSv1.0 SSLv3",
}

// selects reports whether the rules of a cipher list include the suite with some names.
func selects(rules, names []string) (selected bool) {
	for _, rule := range rules {
		wanted := strings.Split(strings.TrimLeft(rule, "!-+"), "+")
		if rule[0] == '+' || slices.ContainsFunc(wanted, func(name string) bool { return !slices.Contains(names, name) }) {
			continue
		}
		if rule[0] == '!' {
			return false
		}
		selected = rule[0] != '-'
	}
	return selected
}
