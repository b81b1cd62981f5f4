package access

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// choiceKept is how long a node stands by its choice of the founder without hearing from it. In
// that time, the founder creates the cluster and starts.
const choiceKept = 15 * time.Second

// founding is one of several nodes that wait to found a cluster together. They exchange which
// others they know. Once a node knows enough, it chooses the one with the lowest id, and stands by
// that. A node that enough others have chosen founds the cluster, and admits them. If the votes are
// split, candidates give way to those with lower ids.
type founding struct {
	pb.UnimplementedAccessServiceServer
	*Applicant

	mu      sync.Mutex // guards the fields below
	known   map[string]*pb.Founder
	choice  string
	heardOf time.Time         // when the chosen node was last heard of
	choices map[string]string // of the other nodes
}

func newFounding(a *Applicant) *founding {
	return &founding{
		Applicant: a, choices: map[string]string{},
		known: map[string]*pb.Founder{a.NodeID: {NodeId: a.NodeID, GossipAddr: a.Addr}},
	}
}

// addresses returns where to ask for an identity, and the errors of names without an address.
func (f *founding) addresses(ctx context.Context) (all []string, errs []error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	found, failed := make([][]string, len(f.Join)), make([]error, len(f.Join))
	var lookups sync.WaitGroup
	for i, seed := range f.Join {
		lookups.Go(func() { found[i], failed[i] = cluster.Resolve(ctx, seed) })
	}
	lookups.Wait()
	all = slices.Concat(found...)
	for _, other := range f.founders() {
		all = append(all, other.GetGossipAddr())
	}
	slices.Sort(all)
	all = slices.Compact(all)
	return slices.DeleteFunc(all, func(addr string) bool { return addr == f.Addr }),
		slices.DeleteFunc(failed, func(err error) bool { return err == nil })
}

func (f *founding) founders() []*pb.Founder {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.SortedFunc(maps.Values(f.known), func(a, b *pb.Founder) int { return cmp.Compare(a.GetNodeId(), b.GetNodeId()) })
}

// state returns what this node tells others.
func (f *founding) state() *pb.Founding {
	s := &pb.Founding{Expected: uint32(f.Expect), Founders: f.founders()}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.choice != "" && f.choice != f.NodeID && time.Since(f.heardOf) > choiceKept {
		delete(f.known, f.choice) // it is gone
		f.choice = ""
	}
	if f.choice == "" && len(f.known) >= f.Expect {
		f.choice, f.heardOf = slices.Min(slices.Collect(maps.Keys(f.known))), time.Now()
	}
	s.Choice = f.choice
	return s
}

// heard records what another node said about itself.
func (f *founding) heard(from string, said *pb.Founding) {
	f.mu.Lock()
	defer f.mu.Unlock()
	sender := ""
	for _, other := range said.GetFounders() {
		if other.GetGossipAddr() == from {
			sender = other.GetNodeId()
		}
		if f.known[other.GetNodeId()] == nil {
			f.known[other.GetNodeId()] = other
		}
	}
	choice := said.GetChoice()
	if sender == "" || choice == "" {
		return
	}
	f.choices[sender] = choice
	switch {
	case sender == f.choice && choice != sender: // it gave way to another one
		f.choice, f.heardOf = choice, time.Now()
	case sender == f.choice:
		f.heardOf = time.Now()
	case f.choice == f.NodeID && choice < f.NodeID && !f.electedLocked(): // give way
		f.choice, f.heardOf = choice, time.Now()
	}
}

// elected reports whether enough nodes have chosen this one. They don't choose another one unless
// this one gives way, so there can't be two as long as fewer than twice as many nodes wait.
func (f *founding) elected() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.electedLocked()
}

func (f *founding) electedLocked() bool {
	if f.Expect == 0 || f.choice != f.NodeID {
		return false
	}
	votes := 1
	for id, choice := range f.choices {
		if id != f.NodeID && choice == f.NodeID {
			votes++
		}
	}
	return votes >= f.Expect
}

// serve answers the other waiting nodes on the gossip port, which gossip doesn't use yet.
func (f *founding) serve(ctx context.Context) (stop func(), err error) {
	// Nobody knows an authority yet. Both sides prove themselves with the join token.
	authority, err := identity.NewAuthority()
	if err != nil {
		return nil, err
	}
	temporary, err := authority.Admit(identity.Node{ID: f.NodeID, Role: identity.Voter}, time.Now())
	if err != nil {
		return nil, err
	}
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", f.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen on the gossip port: %w", err)
	}
	serving, hangUp := context.WithCancel(ctx)
	server := grpc.NewServer(grpc.Creds(abortable{credentials.NewTLS(identity.NewKeeper(temporary).Server("h2")), serving}))
	pb.RegisterAccessServiceServer(server, f)
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = server.Serve(ln) // ends with stop
	}()
	return func() {
		hangUp()
		server.Stop()
		<-served
	}, nil
}

// abortable ends the handshakes of a server with a context. Stop waits for them, and the health
// check of a scheduler may connect without sending anything.
type abortable struct {
	credentials.TransportCredentials

	serving context.Context //nolint:containedctx // a handshake has none
}

// ServerHandshake implements [credentials.TransportCredentials].
func (a abortable) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	defer context.AfterFunc(a.serving, func() { _ = conn.Close() })() // the handshake reports it
	return a.TransportCredentials.ServerHandshake(conn)
}

// AdmitNode tells another node which nodes wait.
func (f *founding) AdmitNode(ctx context.Context, req *pb.AdmitNodeRequest) (*pb.AdmitNodeResponse, error) {
	state, err := tlsOf(ctx)
	if err != nil {
		return nil, err
	}
	if err := f.Token.Check(state, identity.Client, req.GetProof()); err != nil {
		return nil, rpc.Errorf(rpc.Unauthenticated, "%w", err).GRPCStatus().Err()
	}
	for _, other := range req.GetFounding().GetFounders() {
		if other.GetNodeId() == req.GetNodeId() {
			f.heard(other.GetGossipAddr(), req.GetFounding())
		}
	}
	proof, err := f.Token.Proof(state, identity.Server)
	if err != nil {
		return nil, err
	}
	return &pb.AdmitNodeResponse{Proof: proof, Founding: f.state()}, nil
}

// tlsOf returns the TLS connection of a call.
func tlsOf(ctx context.Context) (tls.ConnectionState, error) {
	state, ok := rpc.ConnectionOf(ctx)
	if !ok {
		return state, rpc.Errorf(rpc.InvalidRequest, "nodes can only be admitted over TLS")
	}
	return state, nil
}
