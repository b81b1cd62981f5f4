package hosts

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/tunnel"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// signedIn reports whether the host's node shows the authority of the last login. The token stays
// on this machine, since the host may belong to somebody else's cluster.
func (f *Fleet) signedIn(ctx context.Context, h *host) (same bool, err error) {
	if f.login == nil {
		return false, nil
	}
	token, wrong := identity.ParseUserToken(f.login.Token)
	err = patiently(ctx, func() error {
		out, err := h.shell.Output(ctx, h.open(h.program())+ownCommand, h.program(), h.dataDir, "token", "ca")
		block, _ := pem.Decode([]byte(out))
		same = wrong == nil && block != nil && sha256.Sum256(block.Bytes) == token.Authority
		return err
	})
	return same, err
}

// signIn stores a login that reaches the cluster through ssh. It keeps a token that still works.
func (s *setup) signIn(ctx context.Context) error {
	var status api.Status
	if err := s.first.query(ctx, &status, "status"); err != nil {
		return s.first.failed(err)
	}
	if err := s.first.query(ctx, &s.members, "members"); err != nil {
		return s.first.failed(err)
	}
	login := &destination.Session{Cluster: status.ClusterName}
	same, err := s.signedIn(ctx, s.first)
	if err != nil {
		return s.first.failed(err)
	}
	if same {
		login.Token, login.SSH = s.login.Token, s.login.SSH
	} else if err := s.keepLogin(); err != nil {
		return err
	}
	if login.SSH = tunnels(login.SSH, s.hosts, s.members); len(login.SSH) == 0 {
		return fmt.Errorf("%s has left the cluster meanwhile", s.first.target)
	}
	login.Addr = login.SSH[0].Addr
	if when := login.WhenUsed(ctx); when != destination.AtOnce {
		s.c.IO.Remark("other commands use this cluster %s", when)
	}
	if login.Token != "" {
		if err := s.store(ctx, login); rpc.CodeOf(err) != rpc.Unauthenticated {
			return err
		}
	}
	var created struct{ Token string }
	name := "cluster-up-" + strings.ToLower(rand.Text()[:6])
	if err := s.first.ask(ctx, &created, "token", "create", "--role", "admin", "--name", name, "--timeout", "1m"); err != nil {
		return s.first.failed(err)
	}
	s.say(s.first, "created the admin token %s for this machine", name)
	login.Token = created.Token
	return s.store(ctx, login)
}

// keepLogin copies the login to another cluster, which may have the user's only token for it.
func (s *setup) keepLogin() error {
	if s.login == nil {
		return nil
	}
	path, err := destination.SessionPath()
	if err != nil {
		return err
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	path = fmt.Sprintf("%s.%.4x", path, sha256.Sum256([]byte(s.login.Token)))
	s.c.IO.Remark("this replaces your login to %s; %s has a copy", s.login, path)
	return atomicfile.Write(path, raw)
}

// tunnels adds hosts to the known ones, and forgets those that are no members any more.
func tunnels(known []tunnel.Host, hosts []*host, members []api.Member) []tunnel.Host {
	known = slices.DeleteFunc(slices.Clone(known), func(t tunnel.Host) bool {
		return !slices.ContainsFunc(members, func(m api.Member) bool { return m.RPCAddr == t.Addr })
	})
	for _, h := range hosts {
		m, ok := h.in(members)
		if t := (tunnel.Host{Target: h.target, Addr: m.RPCAddr}); ok && !slices.Contains(known, t) {
			known = append(slices.DeleteFunc(known, func(old tunnel.Host) bool { return old.Addr == t.Addr || old.Target == t.Target }), t)
		}
	}
	return known
}

// store writes a login, and tries it as later commands will use it.
func (s *setup) store(ctx context.Context, login *destination.Session) error {
	if err := login.Write(); err != nil {
		return err
	}
	to, err := login.Destination()
	if err != nil {
		return err
	}
	to.Login = nil // the user has named the cluster, so there is nothing to confirm
	c := client.New(s.c.Context)
	c.Timeout *= 3 // the nodes have just started
	c.Dial(to)
	defer c.Close()
	if _, err := client.Ask(ctx, c, c.Control.GetClusterStatus, &pb.GetClusterStatusRequest{}); err != nil {
		return fmt.Errorf("the cluster runs, but this machine can't call it through ssh: %w", err)
	}
	return nil
}
