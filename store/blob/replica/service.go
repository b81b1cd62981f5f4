package replica

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

// service serves the engines of other nodes.
type service struct {
	pb.UnimplementedBlobReplicaServiceServer

	engine *Engine
}

// Register adds the engine's service to a gRPC server.
func (e *Engine) Register(g grpc.ServiceRegistrar) {
	pb.RegisterBlobReplicaServiceServer(g, service{engine: e})
}

// UseBlobNames implements the RPC.
func (s service) UseBlobNames(ctx context.Context, req *request) (*response, error) {
	resp, err := s.engine.serve(ctx, req)
	if err != nil && ctx.Err() != nil { // not an answer, so the caller asks again
		return nil, ctx.Err()
	}
	return resp, blob.ToWire(err)
}

// WriteBlobContent implements the RPC.
func (s service) WriteBlobContent(stream pb.BlobReplicaService_WriteBlobContentServer) error {
	req, err := stream.Recv()
	if err != nil {
		return err
	}
	to, err := s.engine.create(stream.Context(), req.GetSizeBytes())
	if err != nil {
		return blob.ToWire(err)
	}
	defer to.close()
	var receiver blob.Receiver
	for data := req.GetData(); len(req.GetSha256()) == 0; {
		if err := to.write(data); err != nil {
			return blob.ToWire(err)
		}
		if data, err = receiver.Receive(stream, req); err != nil {
			return err
		}
	}
	if err := to.place(req); err != nil {
		return blob.ToWire(err)
	}
	return stream.SendAndClose(&pb.WriteBlobContentResponse{})
}

// ReadBlobContent implements the RPC.
func (s service) ReadBlobContent(stream pb.BlobReplicaService_ReadBlobContentServer) error {
	req, err := stream.Recv()
	if err != nil {
		return err
	}
	if len(req.GetSha256()) != len(content.Hash{}) {
		return rpc.Errorf(rpc.InvalidRequest, "the hash has %d bytes; want %d", len(req.GetSha256()), len(content.Hash{}))
	}
	f, err := s.open(stream.Context(), req)
	if err != nil {
		return blob.ToWire(err)
	}
	defer f.Close()
	for resp := (&pb.ReadBlobContentResponse{}); ; {
		if req, err = blob.Exchange(stream, resp); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		data, err := f.Piece(req.GetPiece())
		if err != nil {
			return blob.ToWire(err)
		}
		resp = &pb.ReadBlobContentResponse{Data: data}
	}
}

// open opens this node's file, or the object in S3 if the file is missing or damaged.
func (s service) open(ctx context.Context, req *pb.ReadBlobContentRequest) (blob.Source, error) {
	e, hash := s.engine, content.Hash(req.GetSha256())
	if !req.GetOnlyDisk() && e.keeper.faultOf(hash) != nil {
		if o, err := e.openObject(ctx, hash, s3Patience, true); !blob.Is(err, capability.NotFound) {
			return o, err
		}
	}
	f, err := e.openFile(hash, req.GetSizeBytes())
	if !req.GetOnlyDisk() && errors.Is(err, errNoFile) {
		return e.openObject(ctx, hash, s3Patience, true)
	}
	return f, err
}

// FetchBlobContents implements the RPC.
func (s service) FetchBlobContents(ctx context.Context, req *pb.FetchBlobContentsRequest) (*pb.FetchBlobContentsResponse, error) {
	return &pb.FetchBlobContentsResponse{}, s.engine.fetchContents(ctx, req)
}
