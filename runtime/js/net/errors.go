package jsnet

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

var codes = map[sockets.Kind]string{
	sockets.Denied: "EACCES", sockets.Invalid: "EINVAL", sockets.TooMany: "EMFILE", sockets.TimedOut: "ETIMEDOUT",
	sockets.Unresolvable: "ENOTFOUND", sockets.Unreachable: "EHOSTUNREACH", sockets.Refused: "ECONNREFUSED",
	sockets.Aborted: "ECONNABORTED", sockets.Broken: "EPIPE",
}

// coded gives an error the code that Node.js has for it. Drivers retry by these codes.
func coded(err error) error {
	if err == nil || errors.As(err, new(*native.Error)) {
		return err
	}
	code := cmp.Or(codes[sockets.KindOf(err)], "ECONNRESET")
	switch invalid, _ := errors.AsType[x509.CertificateInvalidError](err); {
	case invalid.Reason == x509.Expired:
		code = "CERT_HAS_EXPIRED"
	case errors.As(err, new(x509.HostnameError)):
		code = "ERR_TLS_CERT_ALTNAME_INVALID"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		code = "UNABLE_TO_VERIFY_LEAF_SIGNATURE"
	case errors.As(err, new(tls.RecordHeaderError)):
		code = "EPROTO"
	}
	return native.Coded(code, "%v", err)
}

// refused explains why a script may not connect to an address.
func refused(address string, err error) error {
	if capability.FromError(err).Status != capability.UnknownGrant {
		return coded(err)
	}
	return native.Coded("EACCES", "%v: allow the connection with --capability tcp=tcp:connect:%.300[2]s, "+
		`or in the app file with capability: {tcp: ["tcp:connect:%.300[2]s"]}`+
		"; a preview also needs `wasmatrix app previews --allow`", err, address)
}
