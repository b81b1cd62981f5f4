package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

const (
	// defaultPort is the RPC port of nodes with default settings.
	defaultPort = "7401"
	// defaultAddr is the RPC address of an agent on this host with default settings.
	defaultAddr = "127.0.0.1:" + defaultPort
)

// origin is the rule that chose the cluster for a command.
type origin string

const (
	byAddr    origin = "address" // --addr or its environment variable
	byHost    origin = "host"    // a node on this host, whose socket this user can open
	byLogin   origin = "login"
	byDefault origin = "default"
)

// destination is the cluster that a command talks to.
type destination struct {
	addr  string   // of a node
	more  []string // addresses of other nodes, which are used if that one doesn't answer
	by    origin
	login *session            // the last one; nil if there is none
	token *identity.UserToken // nil through a node's socket, and for clusters without authentication

	// tokenless means that the user gave no token for this node. See findToken.
	tokenless bool
	// signedIn means that the token is from the last login.
	signedIn bool
}

// destinationOf returns the destination of a command with these values of --addr and --token.
// Without them, that is the node on this host, then the last login, and then defaultAddr.
func destinationOf(addr, token string) (destination, error) {
	last, err := readSession()
	to := destination{addr: nodeAddr(addr), by: byAddr, login: last}
	if addr == "" && token == "" {
		if local, ok := localNode(); ok {
			to.addr, to.by = local, byHost
			return to, nil
		}
	}
	if socket := strings.HasPrefix(to.addr, rpc.SocketScheme); err != nil && !socket && (to.addr == "" || token == "") {
		return to, err // otherwise the login isn't needed
	}
	if to.addr == "" {
		to.addr, to.by = defaultAddr, byDefault
		if last != nil {
			to.addr, to.more, to.by = last.Addr, last.Nodes, byLogin
		}
	}
	if token == "" && last != nil && to.addr == last.Addr {
		token, to.signedIn = last.Token, true
	}
	if to.tokenless = token == ""; to.tokenless {
		return to, nil
	}
	to.token, err = userToken(token)
	return to, err
}

// findToken finds out whether the node needs a token, unless the user gave one. It uses that of the
// last login for all nodes of the same cluster.
func (to *destination) findToken(ctx context.Context) error {
	if !to.tokenless {
		return nil
	}
	if path, local := strings.CutPrefix(to.addr, rpc.SocketScheme); local {
		return closedSocket(path)
	}
	stored := &identity.UserToken{}
	if to.login != nil {
		var err error
		if stored, err = userToken(to.login.Token); err != nil {
			return err
		}
	}
	err := greet(ctx, to.addr, stored.Authority)
	if to.by == byDefault && !errors.Is(err, errPlain) {
		if closed := closedNode(); closed != nil {
			return closed
		}
	}
	switch {
	case err == nil:
		to.token, to.signedIn = stored, true
	case errors.Is(err, errPlain):
	case !errors.Is(err, identity.ErrOtherCluster):
		return err
	case to.login == nil:
		return rpc.Errorf(rpc.Unauthenticated, "the cluster at %s needs a token: sign in with `wasmatrix login %s --token TOKEN`",
			to.addr, to.addr)
	default:
		return rpc.Errorf(rpc.Unauthenticated, "the node at %s belongs to another cluster than your login at %s: "+
			"use --token with a token of that cluster, or `wasmatrix login %s --token TOKEN`", to.addr, to.login.Addr, to.addr)
	}
	to.tokenless = false
	return nil
}

// otherNode returns the destination for another node of the same cluster. Without a token,
// findToken looks for one again.
func (to destination) otherNode(addr string) destination {
	to.addr, to.tokenless = addr, to.token == nil
	return to
}

// userToken parses the value of --token.
func userToken(given string) (*identity.UserToken, error) {
	text, err := flags.ReadValue(given)
	if err != nil {
		return nil, fmt.Errorf("--token: %w", err)
	}
	token, err := identity.ParseUserToken(text)
	if err != nil {
		return nil, rpc.Errorf(rpc.Unauthenticated, "--token: %w", err)
	}
	return &token, nil
}

// nodeAddr returns the RPC address that a user means. The text may lack the port, and the brackets
// of an IPv6 address.
func nodeAddr(text string) string {
	text = strings.TrimFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	host := strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")
	if _, err := netip.ParseAddr(host); err == nil || text != "" && !strings.Contains(text, ":") {
		return net.JoinHostPort(host, defaultPort)
	}
	return text
}

// advise adds what the user can do to the error of an attempt to use the node.
func (to destination) advise(err error) error {
	if err == nil {
		return nil
	}
	// gRPC has no codes for these.
	said := func(words string) bool { return strings.Contains(err.Error(), words) }
	switch code := rpc.CodeOf(err); {
	case said("looked like an HTTP/1.1 header"), said("HTTP status code received from server"):
		return rpc.Errorf(rpc.CommunicationFailure, "no node answers at %s; this looks like an HTTP port: --addr needs the node's "+
			"RPC port, %s by default", to.addr, defaultPort)
	case said(identity.ErrOtherCluster.Error()):
		return rpc.Errorf(rpc.CommunicationFailure, "%s: %w", to.addr, identity.ErrOtherCluster)
	case code == rpc.PermissionDenied && rpc.UnknownMethod(err):
		return rpc.Errorf(rpc.InvalidRequest, "this node or the leader is too old for this command: upgrade all nodes first")
	case code == rpc.Unauthenticated && to.signedIn:
		return fmt.Errorf("%w; then sign in again with `wasmatrix login %s --token TOKEN`", err, to.addr)
	case code != rpc.CommunicationFailure:
		return err
	case to.by == byLogin:
		return fmt.Errorf("%w; no node of the last login answers (%s): check the network, or sign in at another node with "+
			"`wasmatrix login`", err, strings.Join(append([]string{to.addr}, to.more...), ", "))
	}
	return fmt.Errorf("%w; is an agent running there? start one with `wasmatrix agent`, or choose another node with --addr", err)
}

// errPlain means that a node doesn't use TLS, so its cluster has no authentication.
var errPlain = errors.New("the node doesn't use TLS")

// greetTimeout limits one attempt to greet a node.
const greetTimeout = 2 * time.Second

// greet connects to the node at addr, and returns an error unless it belongs to the cluster with
// this authority.
func greet(ctx context.Context, addr string, authority identity.Fingerprint) error {
	attempt, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	err := shakeHands(attempt, addr, authority)
	_, noTLS := errors.AsType[tls.RecordHeaderError](err)
	deadline, limited := ctx.Deadline()
	switch {
	case err == nil || errors.Is(err, identity.ErrOtherCluster):
		return err
	case limited && !time.Now().Before(deadline): // rpc.Retry then returns the error of an earlier attempt
		return context.DeadlineExceeded
	case noTLS || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET):
		return errPlain
	}
	return rpc.Errorf(rpc.CommunicationFailure, "the node cannot be reached: %w", err)
}

func shakeHands(ctx context.Context, addr string, authority identity.Fingerprint) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	return tls.Client(conn, identity.ToCluster(authority, "h2")).HandshakeContext(ctx)
}
