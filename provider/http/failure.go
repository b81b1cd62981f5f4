package httpclient

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/url"
	"strings"
	"syscall"

	"github.com/wasmatrix/wasmatrix/capability"
)

// failed converts the error of a hop to a [capability.Error]. The message has no query and no
// header values, which may be secret.
func (h *hop) failed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		if late, ok := errors.AsType[*capability.Error](context.Cause(ctx)); ok {
			return late
		}
		return capability.FromError(ctx.Err())
	}
	if own := h.body.failure(); own != nil {
		return own
	}
	if e, ok := errors.AsType[*capability.Error](err); ok {
		return e
	}
	if e, ok := errors.AsType[*net.DNSError](err); ok {
		if e.IsNotFound {
			return capability.Errorf(capability.Unavailable, "host %s doesn't exist", h.host).Because(capability.DNSError)
		}
		reason := capability.DNSError
		if e.IsTimeout {
			reason = capability.DNSTimeout
		}
		return capability.Errorf(capability.Unavailable, "can't resolve host %s: %s", h.host, e.Err).Because(reason)
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return capability.Errorf(capability.Unavailable, "the certificate of %s is not trusted: %w", h.host, e.Err).
			Because(capability.TLSCertificateError)
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return capability.Errorf(capability.Unavailable, "%s does not speak TLS on port %s", h.host, h.port).
			Because(capability.TLSProtocolError)
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // drop the URL
	}
	// net/http has no error type for this.
	if text := err.Error(); strings.Contains(text, "response headers exceeded") || strings.Contains(text, "header list larger") {
		return capability.Errorf(capability.Exhausted, "the response header of %s is too large: %w", h.host, err).
			Because(capability.ResponseHeaderSize)
	}
	failed := capability.Errorf(capability.Unavailable, "request to %s: %w", h.host, err)
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
		return capability.Errorf(capability.Unavailable, "the connection to %s ended in the middle of the response", h.host).
			Because(capability.ResponseIncomplete)
	case errors.Is(err, syscall.ECONNREFUSED):
		return failed.Because(capability.ConnectionRefused)
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return failed.Because(capability.ConnectionTerminated)
	case errors.Is(err, syscall.ETIMEDOUT):
		return failed.Because(capability.ConnectionTimeout)
	}
	return failed
}
