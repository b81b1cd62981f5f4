package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"time"

	"github.com/urfave/cli/v2"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// uiTokenLife is how long the token lasts that `ui` creates for itself on a host of the cluster.
const uiTokenLife = 12 * time.Hour

func uiCommand() *cli.Command {
	return &cli.Command{
		Name:      "ui",
		Usage:     "open the status page, signed in",
		ArgsUsage: " ",
		Description: "Serves the page on a free port of 127.0.0.1 until you press Ctrl-C, and forwards to the cluster over\n" +
			"the connection of the command line. So the browser shows no certificate warning.",
		Flags: client.Flags(&cli.BoolFlag{
			Name: "no-open", EnvVars: flags.Env("no-open"), Usage: "print the address instead of opening a browser",
		}),
		Action: client.Action(ui),
	}
}

func ui(ctx context.Context, c *client.Client) error {
	if _, err := usage.Exactly(c.Context); err != nil {
		return err
	}
	members, err := client.Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
	if err != nil {
		return err
	}
	var addr string
	for _, m := range members.GetMembers() {
		if m.GetState() == "alive" {
			addr = m.GetHttpAddr()
			break
		}
	}
	token := c.To.Token
	if token == nil { // through the node's socket
		name := "ui-" + rand.Text()[:8]
		token, err = createViewer(ctx, c, name)
		if isUnimplemented(err) { // the page needs no token
			return openPage(c, "http://"+addr)
		}
		if err != nil {
			return err
		}
		defer func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.Timeout)
			defer cancel()
			_, _ = c.Access.RevokeToken(ctx, &pb.RevokeTokenRequest{Name: name}) // it expires anyway
		}()
	}
	ctx, stop := exit.UntilSignal(ctx, func(int) {})
	defer stop()
	serve, err := offerPage(ctx, c, addr, token)
	if err != nil {
		return err
	}
	c.IO.Note("press Ctrl-C to close the page")
	return serve()
}

// createViewer creates a token that can only read.
func createViewer(ctx context.Context, c *client.Client, name string) (*identity.UserToken, error) {
	resp, err := c.Access.CreateToken(ctx, &pb.CreateTokenRequest{
		Name: name, Role: "viewer", ExpiresAt: timestamppb.New(time.Now().Add(uiTokenLife)),
	})
	if err != nil {
		return nil, err
	}
	token, err := identity.ParseUserToken(resp.GetToken())
	return &token, err
}

// openPage prints the address of the status page and opens it.
func openPage(c *client.Client, page string) error {
	if !c.Bool("no-open") && hasDisplay() {
		if err := openBrowser(page); err != nil {
			c.IO.Note("could not open a browser: %s", err)
		}
	}
	_, err := fmt.Fprintf(c.IO.Out, "The status page is at %s\n", page)
	return err
}

// offerPage listens on a port of 127.0.0.1 for the status page, and opens it. The returned function
// serves it until ctx ends.
func offerPage(ctx context.Context, c *client.Client, addr string, token *identity.UserToken) (serve func() error, err error) {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	code := rand.Text()
	server := &http.Server{Handler: uiHandler(addr, token, code), ReadHeaderTimeout: 10 * time.Second}
	if err := openPage(c, fmt.Sprintf("http://%s/?code=%s", ln.Addr(), code)); err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return func() error {
		defer context.AfterFunc(ctx, func() { _ = server.Close() })()
		if err := server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	}, nil
}

// uiCookie is set once the browser has shown the code from its address. Other users of this host
// don't know it.
const uiCookie = "wasmatrix-ui"

func uiHandler(addr string, token *identity.UserToken, code string) http.Handler {
	proxy := &httputil.ReverseProxy{
		Transport: &http.Transport{TLSClientConfig: identity.ToCluster(token.Authority)},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "https", Host: addr})
			r.Out.Header.Set("Authorization", "Bearer "+token.Reveal())
			r.Out.Header.Del("Cookie")
			r.Out.Header.Del("Origin")
		},
		FlushInterval: -1, // for live updates
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, fmt.Sprintf("the node at %s can't be reached: %s", addr, rpc.FromError(err).Message), http.StatusBadGateway)
		},
	}
	session := rand.Text()
	unused := true
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		cookie, err := r.Cookie(uiCookie)
		switch {
		case err == nil && cookie.Value == session:
			proxy.ServeHTTP(w, r)
		case unused && r.URL.Query().Get("code") == code:
			unused = false
			http.SetCookie(w, &http.Cookie{ //nolint:gosec // not Secure, because 127.0.0.1 has no certificate
				Name: uiCookie, Value: session, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode,
			})
			http.Redirect(w, r, "/", http.StatusSeeOther)
		default:
			http.Error(w, "open the address that `wasmatrix ui` printed; it works once", http.StatusForbidden)
		}
	})
}
