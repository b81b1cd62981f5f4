package autotls

import (
	"context"

	"google.golang.org/grpc"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

var (
	errOff      = rpc.Errorf(rpc.InvalidRequest, "the leader runs without --ingress-acme; set it on all nodes")
	errNoIssuer = rpc.Errorf(rpc.NoLeader, "no node orders certificates at the moment; try again")
)

// service serves the RPCs about certificates.
type service struct {
	pb.UnimplementedCertificateServiceServer

	keeper *Keeper
	issuer *Issuer
}

// Register registers the gRPC service. Both parts are nil on a node that gets no certificates.
func Register(g grpc.ServiceRegistrar, k *Keeper, i *Issuer) {
	pb.RegisterCertificateServiceServer(g, &service{keeper: k, issuer: i})
}

// SetCertificates implements the RPC of that name.
func (s *service) SetCertificates(ctx context.Context, req *pb.SetCertificatesRequest) (*pb.SetCertificatesResponse, error) {
	if s.keeper == nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "this node runs without --ingress-acme")
	}
	return s.keeper.set(ctx, req), nil
}

// RequestCertificate implements the RPC of that name.
func (s *service) RequestCertificate(
	ctx context.Context, req *pb.RequestCertificateRequest,
) (*pb.RequestCertificateResponse, error) {
	if s.issuer == nil {
		return nil, errNoIssuer
	}
	t := s.issuer.current.Load()
	if t == nil {
		return nil, errNoIssuer
	}
	if !req.GetRetry() {
		return &pb.RequestCertificateResponse{}, t.demand(ctx, req.GetHost())
	}
	due, err := t.retry(req.GetHost())
	return &pb.RequestCertificateResponse{RetryAt: stamp(due)}, err
}

// RetryCertificate implements the RPC of that name.
func (s *service) RetryCertificate(ctx context.Context, req *pb.RetryCertificateRequest) (*pb.RetryCertificateResponse, error) {
	if s.keeper == nil {
		return nil, errOff
	}
	resp, err := s.keeper.call(ctx, &pb.RequestCertificateRequest{Host: Normal(req.GetHost()), Retry: true})
	return &pb.RetryCertificateResponse{RetryAt: resp.GetRetryAt()}, err
}

// request returns an error unless the issuer agrees to get a certificate for a name below a
// wildcard route.
func (k *Keeper) request(ctx context.Context, name string) error {
	_, err := k.call(ctx, &pb.RequestCertificateRequest{Host: name})
	if err != nil {
		k.cfg.Log.DebugContext(ctx, "a name gets no certificate on demand", "host", name, "err", err)
	}
	return err
}

// call calls the node that last acted as the issuer.
func (k *Keeper) call(ctx context.Context, req *pb.RequestCertificateRequest) (*pb.RequestCertificateResponse, error) {
	k.mu.RLock()
	issuer := k.issuer
	k.mu.RUnlock()
	if issuer.ID == "" {
		return nil, errNoIssuer
	}
	conn := k.cfg.Dial(issuer.ID, issuer.Addr)
	return pb.NewCertificateServiceClient(conn).RequestCertificate(ctx, req)
}
