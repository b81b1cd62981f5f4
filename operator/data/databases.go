package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// pieceBytes is how much of a database one message has.
const pieceBytes = 256 << 10

// maxOwner is the length of the longest name of an app or instance.
const maxOwner = 64

const callIDSize = 16

// OpenDatabases implements the RPC.
func (s *Service) OpenDatabases(ctx context.Context, req *pb.OpenDatabasesRequest) (*pb.OpenDatabasesResponse, error) {
	settings, err := s.cfg.Control.ProviderSettings(req.GetProviderId(), capability.TypeSQL)
	if err != nil || settings.Backend.String() != capability.BackendRaft {
		return &pb.OpenDatabasesResponse{}, err
	}
	return &pb.OpenDatabasesResponse{Replicated: true, QuotaBytes: settings.DatabaseQuota},
		s.cfg.Control.FoundReplicas(ctx, capability.TypeSQL)
}

// provider asks the leader of the metadata about a provider of databases.
func (s *Service) provider(ctx context.Context, id string) (*pb.OpenDatabasesResponse, error) {
	req, leader := &pb.OpenDatabasesRequest{ProviderId: id}, s.cfg.Cluster.Leadership()
	if leader.Self || leader.Addr == "" {
		return s.OpenDatabases(ctx, req) // which says that there is no leader
	}
	conn := s.cfg.Peers.Conn(leader.NodeID, leader.Addr)
	return pb.NewDataServiceClient(conn).OpenDatabases(ctx, req)
}

// named is a request that names a database.
type named interface {
	GetProviderId() string
	GetDatabase() string
}

func validNames(req named) error {
	if !fact.ValidName(req.GetProviderId()) {
		return rpc.Errorf(rpc.InvalidRequest, "provider id %q: want 1 to 64 letters, digits, dots, dashes or underscores",
			req.GetProviderId())
	}
	if call, ok := req.(interface{ GetCallId() []byte }); ok && len(call.GetCallId()) != 0 && len(call.GetCallId()) != callIDSize {
		return rpc.Errorf(rpc.InvalidRequest, "call_id has %d bytes; want %d, or none", len(call.GetCallId()), callIDSize)
	}
	return fromGroup(capability.ValidateDatabase(req.GetDatabase()))
}

// DumpDatabase implements the RPC.
func (s *Service) DumpDatabase(req *pb.DumpDatabaseRequest, stream grpc.ServerStreamingServer[pb.DumpDatabaseResponse]) error {
	if err := validNames(req); err != nil {
		return err
	}
	missing := rpc.Errorf(rpc.InvalidRequest, "provider %q has no database %q; list them with wasmatrix sql --list",
		req.GetProviderId(), req.GetDatabase())
	return s.serve(stream.Context(), s.databases, work{
		here: func() error {
			if req.GetAt() != nil {
				return s.cfg.Databases.DumpAt(stream.Context(), req, func(r io.Reader, size int64) error { return sendFile(stream, r, size) })
			}
			r, size, err := s.cfg.Databases.Dump(stream.Context(), req.GetProviderId(), req.GetDatabase())
			if err != nil && capability.FromError(err).Status == capability.NotFound {
				return missing
			}
			if err != nil {
				return err
			}
			return errors.Join(sendFile(stream, r, size), r.Close())
		},
		unfounded: func() error { return missing },
		there: func(ctx context.Context, next pb.DataServiceClient) error {
			from, err := next.DumpDatabase(ctx, req)
			if err != nil {
				return err
			}
			return relay(from, stream)
		},
	})
}

func sendFile(stream grpc.ServerStreamingServer[pb.DumpDatabaseResponse], from io.Reader, size int64) error {
	if err := stream.Send(&pb.DumpDatabaseResponse{SizeBytes: uint64(size)}); err != nil {
		return err
	}
	for ; size > 0; size -= pieceBytes {
		piece := make([]byte, min(size, pieceBytes)) // gRPC may still read the previous one
		if _, err := io.ReadFull(from, piece); err != nil {
			return fmt.Errorf("read the database: %w", err)
		}
		if err := stream.Send(&pb.DumpDatabaseResponse{Data: piece}); err != nil {
			return err
		}
	}
	return nil
}

type uploadStream = grpc.ClientStreamingServer[pb.LoadDatabaseRequest, pb.LoadDatabaseResponse]

// LoadDatabase implements the RPC.
func (s *Service) LoadDatabase(stream uploadStream) error {
	ctx := stream.Context()
	first, err := stream.Recv()
	if err == nil {
		err = validNames(first)
	}
	if err != nil {
		return err
	}
	if c, _ := rpc.CallerOf(ctx); first.GetRestore() && c.User != nil && rpc.RoleOf(c.User.GetRole()) < pb.Caller_CALLER_ADMIN {
		return rpc.Errorf(rpc.PermissionDenied, "%s may not restore a backup; allowed: admin", c)
	}
	resp := &pb.LoadDatabaseResponse{}
	err = s.serve(ctx, s.databases, work{
		here: func() (err error) {
			resp, err = s.load(ctx, first, stream)
			return err
		},
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = passUpload(ctx, next.LoadDatabase, first, stream)
			return err
		},
	})
	if err != nil {
		return err
	}
	return stream.SendAndClose(resp)
}

func (s *Service) load(
	ctx context.Context, first *pb.LoadDatabaseRequest, stream uploadStream,
) (resp *pb.LoadDatabaseResponse, err error) {
	quota, owner := int64(math.MaxInt64), first.GetOwner()
	if owner != "" && (!first.GetRestore() || len(owner) > maxOwner) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "owner %.80q: want the name of an app or instance, and only with restore", owner)
	}
	if first.GetWholeBytes() > 0 && !first.GetRestore() {
		return nil, rpc.Errorf(rpc.InvalidRequest, "only a restore can load a part of a database")
	}
	if !first.GetRestore() {
		if quota, err = s.quota(ctx, first.GetProviderId(), first.GetDatabase()); err != nil {
			return nil, err
		}
	}
	file := &upload{stream: stream, piece: first.GetData(), size: first.GetSizeBytes()}
	resp, err = s.cfg.Databases.Load(ctx, first, file, quota)
	switch {
	case file.err != nil && !errors.Is(file.err, io.EOF):
		return nil, file.err
	case err == nil && !resp.GetKept() && first.GetPartAt() == 0:
		s.cfg.Log.WarnContext(ctx, "an operator loaded a database", "provider", first.GetProviderId(), "database", first.GetDatabase())
	}
	return resp, err
}

// quota returns the greatest size of a database, which must be replicated.
func (s *Service) quota(ctx context.Context, providerID, database string) (int64, error) {
	p, err := s.provider(ctx, providerID)
	if err == nil && !p.GetReplicated() {
		err = rpc.Errorf(rpc.InvalidRequest,
			"provider %q keeps its databases on a server outside of the cluster; use the tools of that server", providerID)
	}
	if capability.IsVolume(providerID, database) {
		return capability.VolumeQuota, err
	}
	return p.GetQuotaBytes(), err
}

// upload reads the file in a stream. It returns io.EOF only after the whole file.
type upload struct {
	stream     uploadStream
	piece      []byte
	size, read uint64
	err        error
}

func (u *upload) Read(p []byte) (int, error) {
	for len(u.piece) == 0 && u.err == nil {
		var req *pb.LoadDatabaseRequest
		req, u.err = u.stream.Recv()
		u.piece = req.GetData()
		if errors.Is(u.err, io.EOF) && u.read != u.size {
			u.err = rpc.Errorf(rpc.InvalidRequest, "the file has %d bytes instead of %d; was it changed meanwhile?", u.read, u.size)
		}
	}
	n := copy(p, u.piece)
	u.piece, u.read = u.piece[n:], u.read+uint64(n)
	return n, u.err
}

// passUpload sends on the requests of a stream, of which the first was received.
func passUpload[Req, Resp any](
	ctx context.Context, open func(context.Context, ...grpc.CallOption) (grpc.ClientStreamingClient[Req, Resp], error),
	req *Req, from grpc.ClientStreamingServer[Req, Resp],
) (*Resp, error) {
	to, err := open(ctx)
	for err == nil {
		if err = to.Send(req); err == nil {
			req, err = from.Recv()
		}
	}
	if !errors.Is(err, io.EOF) { // which means that the file is complete, or that the other node has answered
		return nil, err
	}
	return to.CloseAndRecv()
}

// DeleteDatabase implements the RPC.
func (s *Service) DeleteDatabase(ctx context.Context, req *pb.DeleteDatabaseRequest) (*pb.DeleteDatabaseResponse, error) {
	if err := validNames(req); err != nil {
		return nil, err
	}
	resp := &pb.DeleteDatabaseResponse{}
	err := s.serve(ctx, s.databases, work{
		here: func() error {
			check := func() error { return s.checkFence(ctx, req.GetFence()) }
			switch deleted, err := s.cfg.Databases.Delete(ctx, req.GetProviderId(), req.GetDatabase(), check); {
			case err == nil && req.GetFence() != nil: // the leader reports the restore of an app
				resp = deleted
			case err == nil:
				resp = deleted
				s.cfg.Log.WarnContext(ctx, "an operator deleted a database", "provider", req.GetProviderId(), "database", req.GetDatabase())
			case capability.FromError(err).Status != capability.NotFound:
				return err
			}
			return nil
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.DeleteDatabase(ctx, req)
			return err
		},
	})
	return resp, err
}
