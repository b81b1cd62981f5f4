package notify

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
	"github.com/wasmatrix/wasmatrix/store/messaging"
)

// Config configures a [Notifier].
type Config struct {
	Webhooks Webhooks
	// Messages waits until this node runs a messaging server, and returns a connection to it.
	Messages func(context.Context) (*messaging.Conn, error)
	// Speaks reports whether this node must send although it doesn't lead. Default: never.
	Speaks  func() bool
	Version string

	Log *slog.Logger
	// Registerer receives the metrics; nil for none.
	Registerer prometheus.Registerer

	// For tests: additional certificate authorities, and other delays.
	roots *x509.CertPool
	pace  pace
}

// Webhooks configures the webhooks that receive events.
type Webhooks struct {
	// http:// or https:// URLs without duplicates. They may contain secrets, so only scheme and
	// host are ever shown.
	URLs []string
	// The file with the key for signatures; empty for none. It is read for each event, so the key
	// can be changed.
	SecretFile string
}

// pace holds the timeouts and delays for a webhook.
type pace struct {
	attempt time.Duration // limit for one attempt, including the whole response
	// The first and the longest delay before a retry. It varies by half, so that webhooks that
	// failed together are not retried together.
	again, againAtMost time.Duration
	// An event is dropped after it failed for this long. The receiver may be unable to process it,
	// and others wait behind it.
	giveUp time.Duration
	// The longest Retry-After that is respected.
	retryAfterAtMost time.Duration
}

var usualPace = pace{
	attempt: 10 * time.Second, again: 500 * time.Millisecond, againAtMost: 30 * time.Second,
	giveUp: 15 * time.Minute, retryAfterAtMost: 5 * time.Minute,
}

func (c Config) withDefaults() Config {
	if c.pace == (pace{}) {
		c.pace = usualPace
	}
	return c
}

// Validate checks the settings. Its errors name the flags, but not the URLs, which may contain
// secrets.
func (w Webhooks) Validate() error {
	if len(w.URLs) == 0 && w.SecretFile != "" {
		return errors.New("--event-webhook-secret-file is set, but --event-webhook is missing")
	}
	var errs []error
	seen := map[string]int{}
	for n, raw := range w.URLs {
		u, err := url.Parse(raw)
		switch {
		case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Hostname() == "", u.Fragment != "":
			errs = append(errs,
				fmt.Errorf("--event-webhook: number %d is not a URL like http://HOST[:PORT]/PATH or https://HOST[:PORT]/PATH",
					n+1))
		case seen[raw] > 0:
			errs = append(errs, fmt.Errorf("--event-webhook: numbers %d and %d are the same", seen[raw], n+1))
		default:
			seen[raw] = n + 1
		}
	}
	return errors.Join(errs...)
}

// Check is Validate, and also checks the secret file.
func (w Webhooks) Check() error {
	if err := w.Validate(); err != nil {
		return err
	}
	_, err := w.secret()
	return err
}

// secret returns the key for signatures, or nil for none.
func (w Webhooks) secret() ([]byte, error) {
	if w.SecretFile == "" {
		return nil, nil
	}
	raw, err := textfile.Read(w.SecretFile)
	if err != nil {
		return nil, fmt.Errorf("--event-webhook-secret-file: %w", err)
	}
	secret := strings.TrimRight(string(raw), "\r\n")
	if secret == "" {
		return nil, fmt.Errorf("--event-webhook-secret-file: %s is empty", w.SecretFile)
	}
	return []byte(secret), nil
}
