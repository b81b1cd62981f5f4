package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/charmbracelet/x/term"
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/tunnel"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func loginCommand() *cli.Command {
	return &cli.Command{
		Name:      "login",
		Usage:     "sign in to a cluster, or show which one commands use",
		ArgsUsage: "[ADDRESS]",
		Description: "ADDRESS is the RPC address of any node. The token identifies the cluster, so there is no\n" +
			"certificate to copy. Without --token, the command asks for the token. If the node is down later,\n" +
			"commands use another node of the cluster.\n\n" +
			"Other commands then use this cluster, unless --addr or WASMATRIX_ADDR names another one. If\n" +
			"`wasmatrix dev` or a node of another cluster runs on this host, they ask which cluster you mean,\n" +
			"and fail without a terminal. Then --addr login names this one.\n\n" +
			"    wasmatrix login 10.0.0.5 --token @token.txt\n" +
			"    wasmatrix login 10.0.0.5 --ssh me@203.0.113.5\n" +
			"    wasmatrix login",
		Flags: client.Flags(
			&cli.StringFlag{Name: "ssh", Usage: "reach ADDRESS through this `HOST` with ssh, also in later commands"},
		),
		Action: func(cc *cli.Context) error {
			if !cc.Args().Present() && !cc.IsSet("ssh") && cc.String("token") == os.Getenv(flags.EnvName("token")) {
				return client.Action(showDestination)(cc)
			}
			return login(cc)
		},
	}
}

func login(cc *cli.Context) error {
	args, err := usage.Exactly(cc, "ADDRESS")
	if err != nil {
		return err
	}
	token := cc.String("token")
	if token == "" {
		if token, err = typedToken(cc); err != nil {
			return err
		}
	}
	if err := errors.Join(cc.Set("addr", destination.NodeAddr(args[0])), cc.Set("token", token)); err != nil {
		return err
	}
	return client.Action(signIn)(cc)
}

// typedToken asks the user for a token, and doesn't show it.
func typedToken(cc *cli.Context) (string, error) {
	asJSON, _ := flags.JSONAsked(cc) // client.Action reports the error
	if !(output.IO{Err: cc.App.ErrWriter, JSON: asJSON}).Interactive() {
		return "", usage.Errorf(cc, "--token is missing; `wasmatrix token create` prints one on a host of the cluster")
	}
	fmt.Fprint(cc.App.ErrWriter, "Token, from `wasmatrix token create` on a host of the cluster: ")
	typed, err := readHidden(cc.Context)
	fmt.Fprintln(cc.App.ErrWriter)
	if err != nil || typed == "" {
		return "", usage.Errorf(cc, "no token was entered")
	}
	return typed, nil
}

// readHidden reads a line from the terminal without showing it. Ctrl-C must not leave a terminal
// that shows nothing any more.
func readHidden(ctx context.Context) (string, error) {
	before, err := term.GetState(os.Stdin.Fd())
	if err != nil {
		return "", err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	defer context.AfterFunc(ctx, func() {
		_ = term.Restore(os.Stdin.Fd(), before)
		os.Exit(130) // as if the signal had ended the process
	})()
	line, err := term.ReadPassword(os.Stdin.Fd())
	return string(line), err
}

func signIn(ctx context.Context, c *client.Client) error {
	hosts := c.To.LoginHosts()
	if target := c.String("ssh"); target != "" {
		c.To.SSH = []tunnel.Host{{Target: target, Addr: c.To.Addr}}
		hosts = slices.Concat(c.To.SSH, slices.DeleteFunc(hosts, func(h tunnel.Host) bool { return h.Addr == c.To.Addr }))
	}
	var err error
	if len(c.To.SSH) == 0 {
		err = destination.Greet(ctx, c.To.Addr, c.To.Token.Authority) // the call below tries again to reach the node
	}
	switch {
	case errors.Is(err, identity.ErrOtherCluster):
		return err
	case errors.Is(err, destination.ErrPlain):
		return rpc.Errorf(rpc.InvalidRequest, "the cluster at %s has no authentication; use it with --addr or %s",
			c.To.Addr, flags.EnvName("addr"))
	}
	status, err := client.Ask(ctx, c, c.Control.GetClusterStatus, &pb.GetClusterStatusRequest{})
	if err != nil {
		return err
	}
	members, err := client.Ask(ctx, c, c.Control.ListMembers, &pb.ListMembersRequest{})
	if err != nil {
		return err
	}
	s := &destination.Session{
		Addr: c.To.Addr, Token: c.To.Token.Reveal(), Cluster: status.GetClusterName(), Nodes: spares(members.GetMembers(), c.To.Addr),
	}
	if len(c.To.SSH) > 0 {
		s.SSH = hosts
	}
	if err := s.Write(); err != nil {
		return err
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, map[string]string{"addr": c.To.Addr, "cluster_id": status.GetClusterId()})
	}
	_, err = fmt.Fprintf(c.IO.Out, "signed in to cluster %s; other commands use it %s\n", output.Clean(status.GetClusterId()),
		s.WhenUsed(ctx))
	return err
}

// maxSpares is how many nodes a login remembers besides the one that the user named.
const maxSpares = 4

// spares returns the addresses of some living nodes except the one at addr.
func spares(members []*pb.Member, addr string) (all []string) {
	for _, m := range members {
		if m.GetState() == "alive" && m.GetRpcAddr() != addr && len(all) < maxSpares {
			all = append(all, m.GetRpcAddr())
		}
	}
	return all
}

// reasons explain the choice of a destination.
var reasons = map[destination.Origin]string{
	destination.ByAddr:    "--addr or " + flags.EnvName("addr"),
	destination.ByHost:    "a node runs on this host",
	destination.ByLogin:   "the last login",
	destination.ByDefault: "the default address",
}

// showDestination prints which cluster commands use.
func showDestination(ctx context.Context, c *client.Client) error {
	if choices := c.To.Choices(ctx); len(choices) > 1 {
		return client.Ambiguous(choices)
	}
	if c.To.By == destination.ByDefault && rpc.CodeOf(c.To.FindToken(ctx)) == rpc.CommunicationFailure {
		return rpc.Errorf(rpc.Unauthenticated, "you are not signed in, and no node runs on this host; "+
			"use `wasmatrix login ADDRESS`, or start a node with `wasmatrix dev`")
	}
	status, err := client.Ask(ctx, c, c.Control.GetClusterStatus, &pb.GetClusterStatusRequest{})
	if err != nil {
		return err
	}
	shown := struct {
		Addr        string             `json:"addr"`
		ClusterID   string             `json:"cluster_id"`
		ClusterName string             `json:"cluster_name"`
		ChosenBy    destination.Origin `json:"chosen_by"`
		Login       string             `json:"login"` // the address; empty without a login
	}{Addr: c.To.Addr, ClusterID: status.GetClusterId(), ClusterName: status.GetClusterName(), ChosenBy: c.To.By}
	if c.To.Login != nil {
		shown.Login = c.To.Login.Addr
	}
	if c.IO.JSON {
		return output.JSON(c.IO.Out, shown)
	}
	other := ""
	if c.To.Login != nil && c.To.By != destination.ByLogin && c.To.Name != destination.NameLogin {
		other = c.To.Login.String()
	}
	var targets []string
	for _, host := range c.To.SSH {
		targets = append(targets, host.Target)
	}
	return output.Fields(c.IO.Out, []output.Field{
		{Name: "cluster", Value: shown.ClusterName},
		{Name: "cluster id", Value: shown.ClusterID},
		{Name: "address", Value: shown.Addr},
		{Name: "via ssh", Value: strings.Join(targets, ", ")},
		{Name: "chosen by", Value: reasons[c.To.By]},
		{Name: "last login", Value: other},
	})
}
