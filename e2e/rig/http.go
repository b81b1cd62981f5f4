package rig

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// HTTP returns the base URL of the node's HTTP port. Health checks also answer [Node.PlainHTTP],
// and so do the metrics on the node's own host.
func (n *Node) HTTP() string {
	if n.cluster.product.JoinToken == "" {
		return n.PlainHTTP()
	}
	return "https://" + net.JoinHostPort(n.IP, n.port(httpPort))
}

// PlainHTTP returns the base URL without TLS.
func (n *Node) PlainHTTP() string { return "http://" + net.JoinHostPort(n.IP, n.port(httpPort)) }

// Get requests a path from the node's HTTP port, signed in as a viewer. Health checks and metrics
// work without that. It doesn't follow redirects.
func (n *Node) Get(path string) (code int, body string, err error) {
	client, url := &http.Client{Transport: n.transport()}, n.PlainHTTP()+path
	if path != "/healthz" && path != "/readyz" && path != "/metrics" {
		url = n.HTTP() + path
		if client, err = n.HTTPClient(); err != nil {
			return 0, "", err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return 0, "", err
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(raw), err
}

// Ready returns an error unless the node is ready. A voter then has current copies of all data.
func (n *Node) Ready() error {
	code, body, err := n.Get("/readyz")
	if err == nil && code != http.StatusOK {
		err = fmt.Errorf("status %d: %s", code, body)
	}
	return err
}

// WaitReady waits until the nodes are ready.
func WaitReady(t T, nodes ...*Node) {
	t.Helper()
	for _, n := range nodes {
		Wait(t, n.Name+" to be ready", 2*time.Minute, n.Ready)
	}
}

// GetJSON decodes the answer to a request that must succeed.
func (n *Node) GetJSON(path string, into any) error {
	code, body, err := n.Get(path)
	if err == nil && code != http.StatusOK {
		err = fmt.Errorf("status %d: %s", code, body)
	}
	if err == nil {
		err = json.Unmarshal([]byte(body), into)
	}
	if err != nil {
		return fmt.Errorf("%s from %s: %w", path, n.Name, err)
	}
	return nil
}

// HTTPClient returns a client that is signed in as a viewer. It opens a connection for each
// request.
func (n *Node) HTTPClient() (*http.Client, error) {
	token, err := n.Token("viewer")
	if err != nil {
		return nil, err
	}
	transport := n.transport()
	client := &http.Client{
		Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	if token != nil {
		transport.TLSClientConfig = identity.ToCluster(token.Authority)
		client.Transport = signedIn{transport, token.Reveal()}
	}
	return client, nil
}

// signedIn adds a user's token to requests.
type signedIn struct {
	next  http.RoundTripper
	token string
}

func (s signedIn) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+s.token)
	return s.next.RoundTrip(r)
}

// Token returns the token of a user with a role, which the first call creates. It returns nil for a
// cluster without authentication.
func (n *Node) Token(role string) (*identity.UserToken, error) {
	c := n.cluster
	if c.product.JoinToken == "" {
		return nil, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if token := c.tokens[role]; token != nil {
		return token, nil
	}
	var created struct{ Token string }
	if err := n.TryJSON(&created, "token", "create", "--name", "rig-"+role, "--role", role); err != nil {
		return nil, err
	}
	token, err := identity.ParseUserToken(created.Token)
	if err != nil {
		return nil, err
	}
	c.tokens[role] = &token
	return &token, nil
}

// Connect returns a connection to the node's gRPC server through its socket, so faults of the
// network don't affect it.
func (n *Node) Connect() (*grpc.ClientConn, error) { return rpc.Dial(n.Addr(), nil) }

// Addr returns the address of the node's socket, for --addr.
func (n *Node) Addr() string { return rpc.SocketScheme + rpc.SocketPath(n.DataDir) }
