package access

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

const (
	// askTimeout limits an attempt to be admitted by one node.
	askTimeout = 3 * time.Second
	// askPause is the delay between rounds of attempts.
	askPause = 500 * time.Millisecond
	// warnEvery is how often a node that waits logs why.
	warnEvery = 10 * time.Second
)

// Applicant is a node that needs an identity before it can start.
type Applicant struct {
	NodeID string
	Files  Files
	// Join has the gossip addresses of any members. Without Join and Expect, the node founds a
	// cluster.
	Join []string
	// Token is the join token; nil for none.
	Token *identity.JoinToken
	// Expect is how many nodes found the cluster together; 0 to found it alone.
	Expect int
	// Saved has the settings for a cluster that this node founds, from a snapshot; nil for new ones.
	Saved *pb.Security
	// Listen and Addr are where this node's gossip port listens, and where others reach it.
	Listen, Addr string
	// Explain adds advice to the error of an attempt to be admitted at an address.
	Explain func(addr string, err error) error

	Log *slog.Logger
}

// Admission is the result of Admit.
type Admission struct {
	Identity *identity.Keeper
	Founder  bool   // the node knows the authority, so it founds the cluster if there is none
	By       string // the gossip address of the node that issued the identity, or ""
}

// Admit returns the node's identity: the one on disk, or a new one. If it needs another node for
// that, it retries until ctx ends.
func Admit(ctx context.Context, a Applicant) (Admission, error) {
	id, by, err := a.identity(ctx)
	if err != nil {
		return Admission{}, err
	}
	security, err := a.Files.readSecurity()
	return Admission{Identity: identity.NewKeeper(id), Founder: security != nil, By: by}, err
}

func (a *Applicant) identity(ctx context.Context) (id *identity.Identity, by string, err error) {
	known, err := a.Files.readIdentity()
	if err != nil {
		return nil, "", err
	}
	if known != nil && known.Node.ID != a.NodeID {
		return nil, "", fmt.Errorf(
			"%s belongs to node %s, but this is node %s; restore the data directory, or empty it to create a new node",
			a.Files.identityPath(), known.Node.ID, a.NodeID)
	}
	// Server renews a valid certificate, once other nodes have confirmed the time.
	if known != nil && identity.ValidAt(known.Certificate, time.Now()) {
		return known, "", a.Files.mark()
	}
	if id, by, err = a.admit(ctx, known); err != nil {
		return nil, "", err
	}
	return id, by, a.Files.writeIdentity(id)
}

func (a *Applicant) admit(ctx context.Context, known *identity.Identity) (id *identity.Identity, by string, err error) {
	// A voter knows the authority, and needs nobody.
	security, err := a.Files.readSecurity()
	switch {
	case err != nil:
		return nil, "", err
	case security != nil:
		id, err = issueOwn(security, a.NodeID, time.Now())
		return id, "", err
	case known != nil && time.Now().Before(known.Certificate.NotAfter):
		return known, "", nil // Server renews it
	case known == nil && len(a.Join) == 0 && a.Expect == 0:
		id, err = a.found()
		return id, "", err
	case known == nil && a.Token == nil:
		return nil, "", errors.New("this node needs --join-token to join a cluster; " +
			"`wasmatrix join-token` prints one on a host of the cluster")
	}
	return a.ask(ctx, known)
}

// found creates a cluster.
func (a *Applicant) found() (*identity.Identity, error) {
	security, err := newSecurity(a.Token)
	if err != nil {
		return nil, err
	}
	if a.Saved != nil {
		if err := inherit(security, a.Saved, a.Token); err != nil {
			return nil, err
		}
	}
	if err := a.Files.writeSecurity(security); err != nil {
		return nil, err
	}
	return issueOwn(security, a.NodeID, time.Now())
}

// issueOwn returns a new identity for a node that knows the authority.
func issueOwn(security *pb.Security, nodeID string, now time.Time) (*identity.Identity, error) {
	authority, err := authorityOf(security)
	if err != nil {
		return nil, err
	}
	key, err := identity.NewKey()
	if err != nil {
		return nil, err
	}
	cert, err := authority.Issue(identity.Node{ID: nodeID, Role: identity.Voter}, key.Public(), now)
	if err != nil {
		return nil, err
	}
	return identity.New(cert, security.GetAuthorityCertificate(), gossipKeys(security), key)
}

// ask asks nodes for an identity until one of them issues it, or this node founds the cluster.
func (a *Applicant) ask(ctx context.Context, known *identity.Identity) (id *identity.Identity, by string, err error) {
	var key *ecdsa.PrivateKey
	if known != nil {
		key = known.Key()
	} else if key, err = identity.NewKey(); err != nil {
		return nil, "", err
	}
	f := newFounding(a)
	if a.Expect > 0 && known == nil {
		stop, err := f.serve(ctx)
		if err != nil {
			return nil, "", err
		}
		defer stop()
	}
	var warned time.Time
	for {
		addrs, errs := f.addresses(ctx)
		for _, addr := range addrs {
			resp, err := askOne(ctx, addr, a.request(known, f), key, known, a.Token)
			switch {
			case rpc.CodeOf(err) == rpc.Unauthenticated || rpc.CodeOf(err) == rpc.PermissionDenied:
				return nil, "", fmt.Errorf("%s rejected this node: %w", addr, err)
			case err != nil:
				errs = append(errs, fmt.Errorf("%s: %w", addr, a.Explain(addr, err)))
			case resp.GetFounding() != nil:
				f.heard(addr, resp.GetFounding())
			case checkClock(resp) != nil:
				return nil, "", fmt.Errorf("%s: %w; correct it and start the node again", addr, checkClock(resp))
			default:
				a.Log.InfoContext(ctx, "admitted to the cluster", "addr", addr)
				id, err = identity.New(resp.GetCertificate(), resp.GetAuthority(), resp.GetGossipKeys(), key)
				return id, addr, err
			}
		}
		if f.elected() {
			id, err = a.found()
			return id, "", err
		}
		if time.Since(warned) > warnEvery {
			warned = time.Now()
			if a.Expect > 0 && known == nil {
				errs = append(errs, fmt.Errorf("%d of %d nodes are here to create a cluster", len(f.founders()), a.Expect))
			}
			a.Log.WarnContext(ctx, "waiting to be admitted to the cluster; retrying", "err", errors.Join(errs...))
		}
		if !retry.Pause(ctx, askPause) {
			return nil, "", ctx.Err()
		}
	}
}

// checkClock returns an error if the clocks of two hosts differ so much that they would reject each
// other's new certificates.
func checkClock(resp *pb.AdmitNodeResponse) error {
	theirs := resp.GetNow().AsTime()
	direction, by := "behind", time.Until(theirs).Round(time.Second)
	if by < 0 {
		direction, by = "ahead of", -by
	}
	if by <= identity.MaxSkew {
		return nil
	}
	return fmt.Errorf("this host's clock is %s %s that of the other node, which says %s",
		by, direction, theirs.Format(time.RFC3339))
}

func (a *Applicant) request(known *identity.Identity, f *founding) *pb.AdmitNodeRequest {
	req := &pb.AdmitNodeRequest{NodeId: a.NodeID}
	if a.Expect > 0 && known == nil {
		req.Founding = f.state()
	}
	return req
}

// askOne asks the node at a gossip address for a certificate for key. This node proves who it is
// with the identity that it has, or else with the join token.
func askOne(ctx context.Context, addr string, req *pb.AdmitNodeRequest, key *ecdsa.PrivateKey, known *identity.Identity,
	token *identity.JoinToken) (*pb.AdmitNodeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	tcp, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer tcp.Close()
	// The other node proves itself with the token, too, or with a certificate of the known authority.
	conn := tls.Client(tcp, &tls.Config{MinVersion: tls.VersionTLS13, ServerName: identity.VoterName, NextProtos: []string{"h2"},
		InsecureSkipVerify: true}) //nolint:gosec // see above
	if err := conn.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	state := conn.ConnectionState()
	if req.PublicKey, err = x509.MarshalPKIXPublicKey(key.Public()); err != nil {
		return nil, err
	}
	if known != nil {
		if err := identity.VerifyVoter(state, known.Fingerprint(), time.Now()); err != nil {
			return nil, err
		}
		req.Certificate = known.Certificate.Raw
		req.Signature, err = known.Sign(state)
	} else {
		req.Role = string(token.Role)
		req.Proof, err = token.Proof(state, identity.Client)
	}
	if err != nil {
		return nil, err
	}
	once := make(chan net.Conn, 1)
	once <- conn
	client, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			select {
			case conn := <-once:
				return conn, nil
			default:
				return nil, errors.New("the connection is closed")
			}
		}))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	resp, err := pb.NewAccessServiceClient(client).AdmitNode(ctx, req)
	if err != nil {
		return nil, rpc.FromError(err)
	}
	if known == nil {
		err = token.Check(state, identity.Server, resp.GetProof())
	}
	return resp, err
}
