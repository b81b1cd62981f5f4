package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"github.com/wasmatrix/wasmatrix/controlplane/access"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/web"
)

// secrets returns the node's files with keys and tokens.
func (c Config) secrets() access.Files {
	return access.Files{Dir: c.DataDir, Write: func(path, content string) error {
		return atomicfile.Write(path, []byte(content))
	}}
}

// HasIdentity reports whether the node with this data directory has an identity, so that it doesn't
// need a join token.
func HasIdentity(dataDir string) bool {
	_, err := os.Stat(filepath.Join(dataDir, access.IdentityFile))
	return err == nil
}

// admit returns the node's identity, which another node may have to issue first. Nodes with
// --insecure have none.
func admit(ctx context.Context, cfg Config, id, ip string) (none access.Admission, _ error) {
	found := map[string]bool{}
	for _, name := range []string{access.IdentityFile, access.SecurityFile, access.MarkerFile, "cluster-id"} {
		_, err := os.Stat(filepath.Join(cfg.DataDir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return none, err
		}
		found[name] = err == nil
	}
	secure := found[access.IdentityFile] || found[access.SecurityFile]
	switch {
	case cfg.Insecure && (secure || found[access.MarkerFile]):
		return none, fmt.Errorf("%s belongs to a cluster with authentication: start the node without --insecure, "+
			"or with another --data-dir", cfg.DataDir)
	case cfg.Insecure:
		return none, nil
	case found[access.MarkerFile] && !secure:
		return none, fmt.Errorf("%s has no %s, but this node belongs to a cluster with authentication: restore the file, "+
			"or choose an empty --data-dir to create a new node", cfg.DataDir, access.IdentityFile)
	case found["cluster-id"] && !secure:
		return none, fmt.Errorf("%s belongs to a cluster, but has no %s: if that cluster works without authentication, "+
			"start the node with --insecure; otherwise restore the file, or choose an empty --data-dir to create a new node",
			cfg.DataDir, access.IdentityFile)
	}
	stop, err := answerWaiting(ctx, cfg)
	if err != nil {
		return none, err
	}
	defer stop()
	saved, err := cfg.snapshotCopy().keep(ctx, secure)
	if err == nil && !secure {
		saved, err = cfg.inherited(saved)
	}
	if err != nil {
		return none, err
	}
	at := func(ip string) string { return net.JoinHostPort(ip, strconv.Itoa(cfg.GossipPort)) }
	admission, err := access.Admit(ctx, access.Applicant{
		NodeID: id, Files: cfg.secrets(), Join: cfg.Join, Token: cfg.JoinToken, Expect: cfg.BootstrapExpect, Saved: saved,
		Listen: at(cfg.Bind), Addr: at(ip), Explain: cfg.ports().Explain, Log: cfg.Log,
	})
	if err == nil && !admission.Founder {
		err = cfg.snapshotCopy().drop()
	}
	if err != nil {
		return none, err
	}
	return admission, cfg.checkNewIdentity(admission.Identity.Current().Authority.Raw)
}

// callers returns the rules for calls to this node, or nil without authentication.
func (n *node) callers() *rpc.Access {
	if n.identity == nil {
		return nil
	}
	return &rpc.Access{
		Self: n.identity.Current().Node, Session: n.access.Session, Revoked: n.identity.IsRevoked, Audit: n.audit.Record,
		Refused: n.access.Denied, Scope: scope.Calls{Metadata: n.fsm},
	}
}

// webSession returns the check of the tokens that the http port asks for, or nil.
func (n *node) webSession() func(ctx context.Context, token, addr string) (context.Context, *pb.User, error) {
	if n.access == nil {
		return nil
	}
	return func(ctx context.Context, token, addr string) (context.Context, *pb.User, error) {
		session, user, err := n.access.Session(ctx, token)
		if err != nil && token != "" && rpc.CodeOf(err) != rpc.NoLeader { // browsers come without a token first
			n.access.Denied(ctx, rpc.Audited{Method: "HTTP", Addr: addr, Err: err})
		}
		return session, user, err
	}
}

// webPeers returns the http ports of the other nodes.
func (n *node) webPeers() (peers []web.Peer) {
	for _, m := range n.cluster.Members() {
		if !m.Self && m.State == "alive" {
			peers = append(peers, web.Peer{Name: m.Name, Addr: m.HTTPAddr, Transport: rpc.ToHTTPPort(n.identity, m.NodeID)})
		}
	}
	return peers
}

// webSecurity returns what adds TLS to the http port, or nil.
func (n *node) webSecurity() func(net.Listener) net.Listener {
	if n.access == nil {
		return nil
	}
	return func(ln net.Listener) net.Listener {
		return rpc.AllowTLS(ln, n.identity, n.access.VoterHTTPAddr, n.cfg.Log)
	}
}
