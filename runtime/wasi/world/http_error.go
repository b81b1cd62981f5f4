package world

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// httpErrors are the cases of wasi:http's error-code.
var httpErrors = []capability.Reason{
	capability.DNSTimeout, capability.DNSError, "destination-not-found", "destination-unavailable",
	capability.DestinationProhibited, "destination-IP-unroutable", capability.ConnectionRefused,
	capability.ConnectionTerminated, capability.ConnectionTimeout, capability.ReadTimeout, "connection-write-timeout",
	"connection-limit-reached", capability.TLSProtocolError, capability.TLSCertificateError, "TLS-alert-received",
	capability.RequestDenied, "HTTP-request-length-required", capability.RequestBodySize, capability.MethodInvalid,
	capability.URIInvalid, capability.URITooLong, capability.RequestHeaderSize, "HTTP-request-header-size",
	"HTTP-request-trailer-section-size", "HTTP-request-trailer-size", capability.ResponseIncomplete,
	capability.ResponseHeaderSize, "HTTP-response-header-size", capability.ResponseBodySize,
	"HTTP-response-trailer-section-size", "HTTP-response-trailer-size", "HTTP-response-transfer-coding",
	"HTTP-response-content-coding", capability.ResponseTimeout, "HTTP-upgrade-failed", capability.ProtocolError,
	"loop-detected", "configuration-error", "internal-error",
}

// The cases that are used without a capability.Error.
var (
	errTooMany = slices.Index(httpErrors, "connection-limit-reached")
	errDenied  = slices.Index(httpErrors, capability.RequestDenied)
)

// statusReasons has the reason for errors of providers that give none.
var statusReasons = map[capability.Status]capability.Reason{
	capability.PermissionDenied: capability.RequestDenied, capability.UnknownGrant: capability.RequestDenied,
	capability.Unavailable: "destination-unavailable", capability.NotFound: "destination-unavailable",
	capability.Timeout: capability.ResponseTimeout,
}

// SetHTTPError writes an error-code of wasi:http.
func SetHTTPError(to abi.Slot, err error) {
	e := capability.FromError(err)
	reason := e.Reason
	reason = cmp.Or(reason, statusReasons[e.Status])
	code := slices.Index(httpErrors, reason)
	if code < 0 {
		code = len(httpErrors) - 1
	}
	value := to.SetCase(code)
	switch reason {
	case capability.DNSError:
		value.Field(0).SetCase(abi.Some).SetText(e.Message)
		value.Field(1).SetCase(abi.None)
	case capability.RequestBodySize, capability.RequestHeaderSize, capability.ResponseHeaderSize, capability.ResponseBodySize:
		value.SetCase(abi.None) // the size
	default:
		if code == len(httpErrors)-1 {
			value.SetCase(abi.Some).SetText(e.Message)
		}
	}
}

// SetSizeError writes an error-code for a body with the wrong size. reason is
// [capability.RequestBodySize] or [capability.ResponseBodySize].
func SetSizeError(to abi.Slot, reason capability.Reason, size uint64) {
	to.SetCase(slices.Index(httpErrors, reason)).SetCase(abi.Some).SetUint(size)
}

// Refusal describes the error-code with which a component has answered a request.
func Refusal(v abi.Value) error {
	which, value := v.Case()
	text := "an unknown error"
	if which < len(httpErrors) {
		text = string(httpErrors[which])
	}
	if which == len(httpErrors)-1 {
		if given, details := value.Case(); given == abi.Some {
			text += ": " + details.Text(MaxText)
		}
	}
	return fmt.Errorf("it answered the request with an error instead of a response: %s", text)
}
