package destination

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"
	"unicode"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/tunnel"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

const (
	// defaultPort is the RPC port of nodes with default settings.
	defaultPort = "7401"
	// DefaultAddr is the RPC address of an agent on this host with default settings.
	DefaultAddr = "127.0.0.1:" + defaultPort
)

// Origin is the rule that chose the cluster for a command.
type Origin string

// The rules.
const (
	ByAddr    Origin = "address" // --addr or its environment variable
	ByHost    Origin = "host"    // a node on this host, whose socket this user can open
	ByLogin   Origin = "login"
	ByDefault Origin = "default"
)

// Destination is the cluster that a command talks to.
type Destination struct {
	Addr  string        // of a node
	More  []string      // addresses of other nodes, which are used if that one doesn't answer
	SSH   []tunnel.Host // if not empty, connections go through one of these hosts instead
	Wait  time.Duration // for a node that restarts behind SSH
	By    Origin
	Name  string              // for --addr; may be empty if the user has given an address
	Login *Session            // the last one; nil if there is none
	Token *identity.UserToken // nil through a node's socket, and for clusters without authentication

	// others are the further clusters on this host. See Choices.
	others []Destination
	// tokenless means that the user gave no token for this node. See FindToken.
	tokenless bool
	// signedIn means that the token is from the last login.
	signedIn bool
}

// Of returns the destination of a command with these values of --addr and --token.
// Without them, that is a cluster on this host, then the last login, and then DefaultAddr. The user
// may then mean any of [Destination.Choices].
func Of(addr, token string) (Destination, error) {
	if addr == NameLocal || addr == NameDev || addr == NameLogin {
		return named(addr, token)
	}
	last, err := ReadSession()
	to := Destination{Addr: NodeAddr(addr), By: ByAddr, Login: last}
	if addr == "" && token == "" {
		if here := onThisHost(last); len(here) > 0 {
			here[0].others = here[1:]
			return here[0], nil
		}
		if last != nil {
			return last.Destination()
		}
	}
	if socket := strings.HasPrefix(to.Addr, rpc.SocketScheme); err != nil && !socket && (to.Addr == "" || token == "") {
		return to, err // otherwise the login isn't needed
	}
	if to.Addr == "" {
		to.Addr, to.By = DefaultAddr, ByDefault
		if last != nil {
			to.Addr, to.More, to.By = last.Addr, last.Nodes, ByLogin
		}
	}
	if token == "" && last != nil && (to.Addr == last.Addr || hostAt(last.SSH, to.Addr) != nil) {
		token, to.signedIn = last.Token, true
	}
	if to.tokenless = token == ""; to.tokenless {
		return to, nil
	}
	to.Token, err = userToken(token)
	if to.SSH = to.LoginHosts(); to.By == ByAddr {
		to.SSH = hostAt(to.SSH, to.Addr)
	}
	return to, err
}

// FindToken finds out whether the node needs a token, unless the user gave one. It uses that of the
// last login for all nodes of the same cluster.
func (to *Destination) FindToken(ctx context.Context) error {
	if !to.tokenless {
		return nil
	}
	if path, local := strings.CutPrefix(to.Addr, rpc.SocketScheme); local {
		return closedSocket(path)
	}
	stored := &identity.UserToken{}
	if to.Login != nil {
		var err error
		if stored, err = userToken(to.Login.Token); err != nil {
			return err
		}
	}
	err := Greet(ctx, to.Addr, stored.Authority)
	if to.By == ByDefault && !errors.Is(err, ErrPlain) {
		if closed := closedNode(); closed != nil {
			return closed
		}
	}
	switch {
	case err == nil:
		to.Token, to.signedIn = stored, true
	case errors.Is(err, ErrPlain):
	case !errors.Is(err, identity.ErrOtherCluster):
		return err
	case to.Login == nil:
		return rpc.Errorf(rpc.Unauthenticated, "the cluster at %s needs a token: sign in with `wasmatrix login %s --token TOKEN`",
			to.Addr, to.Addr)
	default:
		return rpc.Errorf(rpc.Unauthenticated, "the node at %s belongs to another cluster than your login at %s: "+
			"use --token with a token of that cluster, or `wasmatrix login %s --token TOKEN`", to.Addr, to.Login.Addr, to.Addr)
	}
	to.tokenless = false
	return nil
}

// OtherNode returns the destination for another node of the same cluster. Without a token,
// FindToken looks for one again.
func (to Destination) OtherNode(addr string) Destination {
	to.Addr, to.More, to.SSH, to.tokenless = addr, nil, hostAt(to.LoginHosts(), addr), to.Token == nil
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

// NodeAddr returns the RPC address that a user means. The text may lack the port, and the brackets
// of an IPv6 address.
func NodeAddr(text string) string {
	text = strings.TrimFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	host := strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")
	if _, err := netip.ParseAddr(host); err == nil || text != "" && !strings.Contains(text, ":") {
		return net.JoinHostPort(host, defaultPort)
	}
	return text
}

// Advise adds what the user can do to the error of an attempt to use the node.
func (to Destination) Advise(err error) error {
	if err == nil {
		return nil
	}
	// gRPC has no codes for these.
	said := func(words string) bool { return strings.Contains(err.Error(), words) }
	switch code := rpc.CodeOf(err); {
	case code == rpc.CommunicationFailure && len(to.SSH) > 0:
		return err
	case said("looked like an HTTP/1.1 header"), said("HTTP status code received from server"):
		return rpc.Errorf(rpc.CommunicationFailure, "no node answers at %s; this looks like an HTTP port: --addr needs the node's "+
			"RPC port, %s by default", to.Addr, defaultPort)
	case said(identity.ErrOtherCluster.Error()):
		return rpc.Errorf(rpc.CommunicationFailure, "%s: %w", to.Addr, identity.ErrOtherCluster)
	case code == rpc.Unauthenticated && to.signedIn:
		return fmt.Errorf("%w; then sign in again with `wasmatrix login %s --token TOKEN`", err, to.Addr)
	case code != rpc.CommunicationFailure:
		return err
	case to.By == ByLogin, to.Name == NameLogin:
		return fmt.Errorf("%w; no node of the last login answers (%s): check the network, or sign in at another node with "+
			"`wasmatrix login`", err, strings.Join(append([]string{to.Addr}, to.More...), ", "))
	case to.By == ByDefault:
		return fmt.Errorf("%w; no agent answers on this host, and you aren't signed in to a cluster: "+
			"start an agent with `wasmatrix agent`, sign in with `wasmatrix login`, or choose a node with --addr", err)
	}
	return fmt.Errorf("%w; is an agent running there? start one with `wasmatrix agent`, or choose another node with --addr", err)
}
