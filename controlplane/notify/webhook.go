package notify

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const (
	// signatureHeader is the header that GitHub's webhooks use, so many receivers can already
	// verify it.
	signatureHeader = "X-Hub-Signature-256"
	// maxAnswer limits how much of a response is read. It is read only so that the connection can
	// be reused.
	maxAnswer  = 64 << 10
	maxHeaders = 64 << 10
)

// webhook delivers events to one URL.
type webhook struct {
	address  string
	webhooks Webhooks
	pace     pace
	agent    string
	roots    *x509.CertPool
	client   *http.Client
}

func newWebhook(cfg Config, address string) *webhook {
	w := &webhook{
		address: address, webhooks: cfg.Webhooks, pace: cfg.pace, agent: "wasmatrix/" + cfg.Version, roots: cfg.roots,
	}
	w.reconnect()
	return w
}

// reconnect makes the next attempt use a new connection. HTTP/2 keeps a connection on which a
// request timed out, and would send all retries over it, though it may be dead.
func (w *webhook) reconnect() {
	if w.client != nil {
		w.client.CloseIdleConnections() // one that is still canceling its request closes a minute later
	}
	w.client = &http.Client{
		Transport: &http.Transport{
			Proxy:           http.ProxyFromEnvironment,
			TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: w.roots}, ForceAttemptHTTP2: true,
			MaxIdleConns: 1, IdleConnTimeout: time.Minute, DisableCompression: true, MaxResponseHeaderBytes: maxHeaders,
		},
		// A redirect could lead to a host that the user has not approved.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Shown returns the part of a URL that is not secret. Many receivers have secrets in the path.
func Shown(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return "webhook"
	}
	return u.Scheme + "://" + u.Host
}

// deliver makes one attempt. It must not be called concurrently.
func (w *webhook) deliver(ctx context.Context, d delivery) error {
	secret, err := w.webhooks.secret()
	if err != nil {
		return err
	}
	header := http.Header{"Content-Type": {contentType}}
	if secret != nil {
		header.Set(signatureHeader, sign(secret, d.body))
	}
	return w.send(ctx, http.MethodPost, header, d.body)
}

// Send makes one request as to a webhook. Its error lacks the URL, and may wrap a
// [*retry.LaterError].
func Send(ctx context.Context, version, method, address string, header http.Header, body []byte) error {
	w := newWebhook(Config{Version: version}.withDefaults(), address)
	defer w.client.CloseIdleConnections()
	return w.send(ctx, method, header, body)
}

func (w *webhook) send(ctx context.Context, method string, header http.Header, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, w.pace.attempt)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, w.address, bytes.NewReader(body))
	if err != nil {
		return errors.Join(errRefused, w.hide(err))
	}
	maps.Copy(req.Header, header)
	req.Header.Set("User-Agent", w.agent)
	resp, err := w.client.Do(req)
	if err != nil {
		w.reconnect()
		return w.hide(err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, maxAnswer) // only the status matters
	return w.judge(resp.StatusCode, resp.Header.Get("Retry-After"), time.Now())
}

// judge returns an error unless the response means success.
func (w *webhook) judge(status int, retryAfter string, now time.Time) error {
	answer := fmt.Sprintf("the webhook answered %d %s", status, http.StatusText(status))
	switch {
	case status >= 200 && status < 300:
		return nil
	case status >= 300 && status < 400:
		return fmt.Errorf("%s, but redirects are not followed; give the final URL (%w)", answer, errRefused)
	case status == http.StatusRequestTimeout, status == http.StatusTooManyRequests, status >= 500:
		after, said := readRetryAfter(retryAfter, now)
		if !said {
			return errors.New(answer)
		}
		after = min(max(after, w.pace.again), w.pace.retryAfterAtMost)
		return fmt.Errorf("%s: %w", answer, &retry.LaterError{Delay: after})
	default:
		return fmt.Errorf("%s (%w)", answer, errRefused)
	}
}

// readRetryAfter parses a Retry-After header: seconds or a date.
func readRetryAfter(header string, now time.Time) (time.Duration, bool) {
	if seconds, err := strconv.ParseUint(header, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second, true
	}
	if at, err := http.ParseTime(header); err == nil {
		return at.Sub(now), true
	}
	return 0, false
}

// hide removes the URL from an error.
func (w *webhook) hide(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// sign returns the signature of a body.
func sign(secret, body []byte) string {
	mac := hmac.New(sha256.New, secret)
	mac.Write(body) // never fails
	return "sha256=" + hex.EncodeToString(mac.Sum(nil))
}
