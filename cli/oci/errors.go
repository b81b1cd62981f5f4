package oci

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"strings"

	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/errdef"
	"oras.land/oras-go/v2/registry"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// errBroken marks a transfer that began and did not end.
var errBroken = errors.New("the transfer broke off")

// explain turns an error of a pull or a push into one for the user. It never has the codes
// UNAUTHENTICATED and COMMUNICATION_FAILURE, which say that the cluster is the cause.
func explain(ctx context.Context, verb string, ref Reference, err error) error {
	if err == nil {
		return nil
	}
	code, why := reason(ctx, ref, err)
	return rpc.Errorf(code, "%s %s: %s", verb, ref, why)
}

func reason(ctx context.Context, ref Reference, err error) (rpc.Code, string) {
	_, local := errors.AsType[*fs.PathError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, coded := errors.AsType[*rpc.Error](err)
	answer, answered := errors.AsType[*errcode.ErrorResponse](err)
	if inner, ok := errors.AsType[*url.Error](err); ok && !errors.Is(err, errBroken) {
		err = inner.Err // its URL may be signed, and long
	}
	switch {
	case errors.Is(err, errLogin):
		_, why, _ := strings.Cut(err.Error(), errLogin.Error())
		return rpc.InvalidRequest, fmt.Sprintf("%s%s; correct that, or set DOCKER_CONFIG to another directory", errLogin, why)
	case coded, local:
		e := rpc.FromError(localfile.Explain(err))
		return e.Code, e.Message
	case errors.Is(err, auth.ErrBasicCredentialNotFound):
		return refusal(ctx, ref, http.StatusUnauthorized)
	case answered && (answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden):
		return refusal(ctx, ref, answer.StatusCode)
	case answered && answer.StatusCode == http.StatusTooManyRequests:
		return rpc.ResourceExhausted, fmt.Sprintf("the registry limits the rate of requests; try again later, "+
			"or run `docker login %s` for a higher limit", ref.Registry)
	case answered && answer.StatusCode >= http.StatusInternalServerError:
		return rpc.ProviderUnavailable, fmt.Sprintf("the registry fails with %s; try again later", statusOf(answer))
	case answered:
		return rpc.InvalidRequest, fmt.Sprintf("the registry refuses the request with %s; check the name of the repository, "+
			"and that the registry accepts OCI artifacts", statusOf(answer))
	case errors.Is(err, errdef.ErrNotFound):
		return rpc.ModuleNotFound, "the registry lacks a part of the image; push the image again"
	case errors.Is(err, content.ErrMismatchedDigest), errors.Is(err, content.ErrTrailingData),
		strings.Contains(err.Error(), "mismatch"): // the library has no values for wrong headers
		return rpc.ProviderUnavailable, "the registry sent content that doesn't match its digest; " +
			"push the image again, or check the registry's storage and any proxy in between"
	case untrusted:
		return rpc.ProviderUnavailable, fmt.Sprintf("%s; if the registry has an authority of its own, "+
			"add its certificate to those of this machine, or name it in SSL_CERT_FILE", err)
	case errors.Is(err, http.ErrSchemeMismatch):
		return rpc.ProviderUnavailable, "the registry doesn't use TLS, which only one on this machine may do; " +
			"give it a certificate, or forward its port to localhost"
	case errors.Is(err, errBroken):
		return rpc.ProviderUnavailable, fmt.Sprintf("%s; check the network, and try again", err)
	case isTimeout(err):
		return rpc.ProviderUnavailable, fmt.Sprintf("the registry doesn't answer: %s; check the network, or raise --timeout", err)
	}
	return rpc.ProviderUnavailable, fmt.Sprintf("can't use the registry: %s; check its name, the network and HTTPS_PROXY", err)
}

// refusal explains why a registry denies access. Many answer alike if the repository doesn't exist.
func refusal(ctx context.Context, ref Reference, status int) (rpc.Code, string) {
	login := "`docker login " + ref.Registry + "`"
	found, err := credential(ctx, registry.Reference{Registry: ref.Registry}.Host())
	switch {
	case err != nil || found == auth.EmptyCredential:
		return rpc.PermissionDenied, fmt.Sprintf("the registry wants a login, or has no such repository; run %s", login)
	case status == http.StatusUnauthorized:
		return rpc.PermissionDenied, fmt.Sprintf("the registry rejects the stored password, or the account may not use the "+
			"repository; run %s again", login)
	}
	return rpc.PermissionDenied, fmt.Sprintf("the registry denies your account access; check the name of the repository, "+
		"or run %s with a token that allows more", login)
}

func statusOf(answer *errcode.ErrorResponse) string {
	if len(answer.Errors) == 0 {
		return fmt.Sprintf("status %d", answer.StatusCode)
	}
	return fmt.Sprintf("status %d (%.200s)", answer.StatusCode, answer.Errors.Error())
}

// invalid returns an error about the content of an image.
func invalid(format string, args ...any) error {
	return rpc.Errorf(rpc.InvalidRequest, format, args...)
}
