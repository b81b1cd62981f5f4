package statuspage

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/internal/pagecookie"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
	"github.com/wasmatrix/wasmatrix/web"
)

// uiTokenLife is how long the token lasts that `ui` creates for itself on a host of the cluster.
const uiTokenLife = 12 * time.Hour

// CreateToken creates a token for the page and its console.
func CreateToken(ctx context.Context, c *client.Client, name string) (*identity.UserToken, error) {
	resp, err := c.Access.CreateToken(ctx, &pb.CreateTokenRequest{
		Name: name, Role: "operator", ExpiresAt: timestamppb.New(time.Now().Add(uiTokenLife)),
	})
	if err != nil {
		return nil, err
	}
	token, err := identity.ParseUserToken(resp.GetToken())
	return &token, err
}

// Open prints the address of the status page and opens it.
func Open(c *client.Client, page string) error {
	if !c.Bool("no-open") && hasDisplay() {
		if err := openBrowser(page); err != nil {
			c.IO.Note("could not open a browser: %s", err)
		}
	}
	_, err := fmt.Fprintf(c.IO.Out, "The status page is at %s\n", page)
	return err
}

// Offer listens on a port of 127.0.0.1 for the status page, and opens it. The returned function
// serves it until ctx ends, from the node at addr or else from another one.
func Offer(ctx context.Context, c *client.Client, addr string, token *identity.UserToken) (serve func() error, err error) {
	transport, err := transportFor(ctx, c, addr, token.Authority)
	if err != nil {
		return nil, err
	}
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	code := rand.Text()
	server := &http.Server{Handler: uiHandler(transport, addr, token, code), ReadHeaderTimeout: 10 * time.Second}
	if err := Open(c, fmt.Sprintf("http://%s/?code=%s", ln.Addr(), code)); err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return func() error {
		defer transport.CloseIdleConnections()
		defer context.AfterFunc(ctx, func() { _ = server.Close() })()
		if err := server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	}, nil
}

// uiCookie is set once the browser has shown the code from its address. Other users of this host
// don't know it.
const uiCookie = pagecookie.OfCommand

func uiHandler(transport http.RoundTripper, addr string, token *identity.UserToken, code string) http.Handler {
	proxy := &httputil.ReverseProxy{
		Transport: transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "https", Host: addr})
			r.Out.Header.Del("Cookie")
			r.Out.Header.Del("Origin")
		},
		FlushInterval: -1, // for live updates
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, fmt.Sprintf("no node of the cluster can be reached: %s", rpc.FromError(err).Message), http.StatusBadGateway)
		},
	}
	session, key := rand.Text(), rand.Text()
	var used atomic.Bool
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The script of another page on 127.0.0.1 can add a cookie of this name for a longer path.
		known := slices.ContainsFunc(r.CookiesNamed(uiCookie), func(c *http.Cookie) bool { return c.Value == session })
		switch {
		case new(http.CrossOriginProtection).Check(r) != nil:
			http.Error(w, "requests from other sites are not allowed", http.StatusForbidden)
		case known:
			if web.HasConsoleKey(r.URL.Path, key) { // other servers on 127.0.0.1 get the cookie, too
				r.Header.Set("Authorization", "Bearer "+token.Reveal())
			}
			proxy.ServeHTTP(w, r)
		case r.URL.Query().Get("code") == code && !used.Swap(true):
			http.SetCookie(w, &http.Cookie{ //nolint:gosec // not Secure, because 127.0.0.1 has no certificate
				Name: uiCookie, Value: session, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode,
			})
			http.Redirect(w, r, "/#key="+key, http.StatusSeeOther)
		default:
			http.Error(w, "open the address that `wasmatrix ui` printed; it works once", http.StatusForbidden)
		}
	})
}
