//go:build all

package e2e

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// stranger returns a dialer whose connections come from an address that nobody else uses. Commands
// and nodes connect from 127.0.0.1.
func stranger(c *rig.Cluster) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(c.Address(200))}, Timeout: 5 * time.Second}
}

func TestSilentConnectionsFromOneHostDoNotLockOutOthers(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	n := c.Any()
	token, err := n.Token("viewer")
	if err != nil {
		t.Fatal(err)
	}
	for port, check := range map[string]func() error{
		":7401": func() error { return n.CLIAs(token.Reveal(), "status", "--timeout", "2s").Err() },
		":7402": func() error {
			var status rig.Status
			return n.GetJSON("/v1/status", &status)
		},
	} {
		var silent []net.Conn
		for range 2500 {
			conn, err := stranger(c).DialContext(t.Context(), "tcp", n.IP+port)
			if err != nil { // the node's backlog is full, or it closed the connection early
				break
			}
			silent = append(silent, conn)
		}
		if len(silent) < 1100 {
			t.Errorf("port %s: only %d connections were opened", port, len(silent))
		}
		if err := check(); err != nil {
			t.Errorf("port %s, with %d silent connections of another host: %v", port, len(silent), err)
		}
		for _, conn := range silent {
			_ = conn.Close()
		}
	}
}

// The requests announce 60 MB and never end.
func TestLargeRequestsAreRejectedBeforeTheyAreReceived(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	n := c.Any()
	token, err := n.Token("viewer")
	if err != nil {
		t.Fatal(err)
	}
	var http2 http.Protocols
	http2.SetHTTP2(true)
	transport := &http.Transport{
		Protocols: &http2, DialContext: stranger(c).DialContext, TLSClientConfig: identity.ToCluster(token.Authority, "h2"),
	}
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var requests errgroup.Group
	for range 25 {
		requests.Go(func() error {
			body, rest := io.Pipe()
			defer body.Close()
			go func() {
				const size = 60 << 20
				_, err := rest.Write(binary.BigEndian.AppendUint32([]byte{0}, size)) // not compressed
				for sent := 0; err == nil && sent < size-1<<20; sent += 1 << 20 {
					_, err = rest.Write(make([]byte, 1<<20))
				}
			}()
			req, err := http.NewRequestWithContext(ctx, http.MethodPost,
				"https://"+n.RPC()+"/wasmatrix.v1.ControlPlaneService/QueryInstance", body)
			if err != nil {
				return err
			}
			req.Header.Set("Content-Type", "application/grpc")
			req.Header.Set("Te", "trailers")
			req.Header.Set("Authorization", "Bearer "+token.Reveal())
			resp, err := transport.RoundTrip(req)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			_, err = io.Copy(io.Discard, resp.Body)
			if code := resp.Header.Get("Grpc-Status") + resp.Trailer.Get("Grpc-Status"); code != "8" { // RESOURCE_EXHAUSTED
				return fmt.Errorf("gRPC status %q: %w", code, err)
			}
			return nil
		})
	}
	if err := requests.Wait(); err != nil {
		t.Errorf("a request was not rejected: %v", err)
	}
	if rss, err := n.RSS(); err != nil {
		t.Log(err)
	} else if rss > 500<<20 {
		t.Errorf("the node uses %d MiB", rss>>20)
	}
}
