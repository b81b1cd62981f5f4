package oci

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"

	"oras.land/oras-go/v2/registry"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/credentials"
	"oras.land/oras-go/v2/registry/remote/retry"

	"github.com/wasmatrix/wasmatrix/internal/stall"
)

// retries is how often a request or a transfer is repeated. Together, the pauses of a request take
// 2 seconds, or up to 9 if the registry asks for longer ones.
const retries = 3

// Config has the settings of a [Client].
type Config struct {
	// CacheDir keeps what was downloaded. If it is empty or can't be written, nothing is kept.
	CacheDir string
	// Patience is how long a connection may make no progress. It must be positive.
	Patience time.Duration
}

// Client talks to registries with the credentials of `docker login`. It is not safe for concurrent
// use.
type Client struct {
	config   Config
	resolved map[Reference]*Image
	tags     map[string][]string // by repository
}

// New returns a client.
func New(config Config) *Client {
	return &Client{config: config, resolved: map[Reference]*Image{}, tags: map[string][]string{}}
}

// Tags returns the tags of REGISTRY/REPOSITORY. A client asks for them only once.
func (c *Client) Tags(ctx context.Context, repository string) ([]string, error) {
	ref, err := Parse(repository + ":any") // a reference needs a tag
	if err != nil {
		return nil, err
	}
	ref.Tag = ""
	if known, ok := c.tags[ref.Name()]; ok {
		return known, nil
	}
	tags, err := registry.Tags(ctx, c.connect(ctx, ref))
	if err != nil {
		return nil, explain(ctx, "list the versions of", ref, err)
	}
	c.tags[ref.Name()] = tags
	return tags, nil
}

// Progress is told how many bytes of a transfer are done. Several goroutines may call it at once.
type Progress func(done, total int64)

// connect returns a client for the repository of an image.
func (c *Client) connect(ctx context.Context, ref Reference) *remote.Repository {
	transport := http.DefaultTransport.(*http.Transport).Clone() // it uses HTTPS_PROXY
	transport.DialContext, transport.TLSHandshakeTimeout = c.dial, 0
	policy := &retry.GenericPolicy{
		Retryable: isWorthRetrying, Backoff: retry.DefaultBackoff, MaxWait: 3 * time.Second, MaxRetry: retries,
	}
	client := &auth.Client{
		Client:     &http.Client{Transport: &retry.Transport{Base: transport, Policy: func() retry.Policy { return policy }}},
		Cache:      auth.NewCache(),
		Credential: credential,
	}
	client.SetUserAgent("wasmatrix")
	return &remote.Repository{
		Client:    client,
		Reference: registry.Reference{Registry: ref.Registry, Repository: ref.Repository},
		PlainHTTP: ref.isLoopback() && !c.speaksTLS(ctx, ref.Registry),
	}
}

// isWorthRetrying is the library's policy, except for timeouts: they have used up the patience.
func isWorthRetrying(resp *http.Response, err error) (bool, error) {
	if isTimeout(err) {
		return false, err
	}
	return retry.DefaultPredicate(resp, err)
}

func isTimeout(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout()
}

// speaksTLS reports whether a server answers with a certificate, trusted or not.
func (c *Client) speaksTLS(ctx context.Context, host string) bool {
	u := url.URL{Host: host}
	if u.Port() == "" {
		host = net.JoinHostPort(u.Hostname(), "443")
	}
	conn, err := (&tls.Dialer{NetDialer: &net.Dialer{Timeout: c.config.Patience}}).DialContext(ctx, "tcp", host)
	if err == nil {
		_ = conn.Close() // nothing was sent
		return true
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted
}

func (c *Client) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: c.config.Patience}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &stall.Conn{Conn: conn, Patience: c.config.Patience}, nil
}

// errLogin marks the errors of Docker's configuration and of its credential helpers.
var errLogin = errors.New("read the credentials of `docker login`")

// credential returns what `docker login` has stored for a host. It is called only if the registry
// asks for credentials.
func credential(ctx context.Context, host string) (auth.Credential, error) {
	store, err := credentials.NewStoreFromDocker(credentials.StoreOptions{})
	if err != nil {
		if _, homeless := os.UserHomeDir(); homeless != nil && os.Getenv("DOCKER_CONFIG") == "" {
			return auth.EmptyCredential, nil // without a home directory, nobody is logged in
		}
		return auth.EmptyCredential, fmt.Errorf("%w: %w", errLogin, err)
	}
	found, err := credentials.Credential(store)(ctx, host)
	if err != nil {
		return auth.EmptyCredential, fmt.Errorf("%w with %s: %w", errLogin, store.ConfigPath(), err)
	}
	return found, nil
}
