package crypto

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// maxCertificate is the most that crypto/tls accepts from a server, in bytes.
const maxCertificate = 256 << 10

// attributeNames has OpenSSL's names for the parts of a subject or an issuer.
var attributeNames = map[string]string{
	"2.5.4.3": "CN", "2.5.4.4": "SN", "2.5.4.5": "serialNumber", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST",
	"2.5.4.9": "street", "2.5.4.10": "O", "2.5.4.11": "OU", "2.5.4.12": "title", "2.5.4.15": "businessCategory",
	"2.5.4.17": "postalCode", "2.5.4.42": "GN", "1.2.840.113549.1.9.1": "emailAddress",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

func parseCertificate(der []byte) (*x509.Certificate, error) {
	if len(der) > maxCertificate {
		return nil, invalid("the certificate has %d bytes, but the limit is %d", len(der), maxCertificate)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, invalid("the certificate is not valid PEM or DER: %v", err)
	}
	return certificate, nil
}

// readCertificate returns the type CertificateFields of host.ts.
func readCertificate(c *native.Call) (any, error) {
	const layout = "Jan _2 15:04:05 2006 GMT"
	certificate, err := parseCertificate(c.Bytes(0))
	if err != nil {
		return nil, err
	}
	return native.AsJSON(map[string]any{
		"subject": attributes(certificate.Subject), "issuer": attributes(certificate.Issuer),
		"validFrom": certificate.NotBefore.Format(layout), "validTo": certificate.NotAfter.Format(layout),
		"altNames": altNames(certificate), "serial": cmp.Or(fmt.Sprintf("%X", certificate.SerialNumber.Bytes()), "0"),
		"ca": certificate.IsCA, "usages": usages(certificate), "pubkey": pinnedKey(certificate),
	})
}

func attributes(name pkix.Name) [][2]string {
	all := [][2]string{}
	for _, attribute := range name.Names {
		key := attribute.Type.String()
		if short, ok := attributeNames[key]; ok {
			key = short
		}
		all = append(all, [2]string{key, fmt.Sprint(attribute.Value)})
	}
	return all
}

func altNames(c *x509.Certificate) string {
	var names []string
	for _, name := range c.DNSNames {
		names = append(names, "DNS:"+name)
	}
	for _, ip := range c.IPAddresses {
		names = append(names, "IP Address:"+ip.String())
	}
	for _, address := range c.EmailAddresses {
		names = append(names, "email:"+address)
	}
	for _, uri := range c.URIs {
		names = append(names, "URI:"+uri.String())
	}
	readsAsTwo := func(name string) bool { return strings.Contains(name, ",") }
	return strings.Join(slices.DeleteFunc(names, readsAsTwo), ", ")
}

// usages returns the identifiers of the extended key usages.
func usages(c *x509.Certificate) (all []string) {
	for _, extension := range c.Extensions {
		if extension.Id.String() != "2.5.29.37" {
			continue
		}
		var ids []asn1.ObjectIdentifier
		_, _ = asn1.Unmarshal(extension.Value, &ids) // package x509 has checked it
		for _, id := range ids {
			all = append(all, id.String())
		}
	}
	return all
}

// pinnedKey returns the bytes that Node.js has in pubkey, whose hash apps pin.
func pinnedKey(c *x509.Certificate) []byte {
	if key, ok := c.PublicKey.(*ecdsa.PublicKey); ok {
		if point, err := key.Bytes(); err == nil {
			return point
		}
	}
	return c.RawSubjectPublicKeyInfo
}

// verifyCertificate reports whether a public key has signed a certificate.
func verifyCertificate(c *native.Call) (any, error) {
	signed, err := parseCertificate(c.Bytes(0))
	if err != nil {
		return nil, err
	}
	key, err := parseKey("spki", c.Bytes(1))
	if err != nil {
		return nil, err
	}
	signer := &x509.Certificate{PublicKey: key}
	return signer.CheckSignature(signed.SignatureAlgorithm, signed.RawTBSCertificate, signed.Signature) == nil, nil
}

// namesIssuer reports whether the first certificate names the second as its issuer. As in OpenSSL,
// it doesn't check the signature.
func namesIssuer(c *native.Call) (any, error) {
	issued, err := parseCertificate(c.Bytes(0))
	if err != nil {
		return nil, err
	}
	issuer, err := parseCertificate(c.Bytes(1))
	if err != nil {
		return nil, err
	}
	wanted, own := issued.AuthorityKeyId, issuer.SubjectKeyId
	return slices.Equal(issued.RawIssuer, issuer.RawSubject) && (wanted == nil || own == nil || slices.Equal(wanted, own)) &&
		(issuer.KeyUsage == 0 || issuer.KeyUsage&x509.KeyUsageCertSign != 0), nil
}
