package replica

import (
	"context"
	"errors"
	"io"
	"syscall"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

// sink is a content that is being written on one node.
type sink interface {
	write(data []byte) error
	// place returns when the content is on the disk, under the hash of the last request.
	place(last *pb.WriteBlobContentRequest) error
	close()
}

func (e *Engine) sinkOn(ctx context.Context, n Node, size int64) (sink, error) {
	if n.ID == e.cfg.NodeID {
		return e.create(ctx, size)
	}
	client, err := e.client(n)
	if err != nil {
		return nil, err
	}
	stream, err := client.WriteBlobContent(ctx, blob.Reusing, laneFor(size))
	return &remoteSink{n, stream, size}, err
}

// laneFor returns the lane for a content, whose size is 0 if it is unknown. A small one should wait
// neither behind large ones, nor for a new connection on a quiet site.
func laneFor(size int64) grpc.CallOption {
	if 0 < size && size <= 64<<10 {
		return rpc.OnLane(pb.Lane_LANE_UNSPECIFIED)
	}
	return rpc.OnLane(pb.Lane_LANE_BULK)
}

// roomEvery is after how many bytes of a content the free space is checked again.
const roomEvery = 4 << 20

// fileSink is a content on this node.
type fileSink struct {
	ctx       context.Context
	engine    *Engine
	size      int64
	file      *content.Writer
	unchecked int
	checksum  uint32
}

func (e *Engine) room(ctx context.Context, bytes int64) error {
	if e.cache.makeRoom(ctx, bytes); ctx.Err() != nil {
		return capability.FromError(ctx.Err())
	}
	if err := e.cfg.Room(bytes); err != nil {
		return capability.Errorf(capability.Exhausted, "%w", err)
	}
	return nil
}

func (e *Engine) create(ctx context.Context, size int64) (*fileSink, error) {
	if err := e.room(ctx, size); err != nil {
		return nil, err
	}
	file, err := e.contents.Create()
	return &fileSink{ctx: ctx, engine: e, file: file}, diskError(err)
}

func diskError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return capability.Errorf(capability.Exhausted, "%w", err)
	}
	return capability.Errorf(capability.Internal, "%w", err)
}

func (s *fileSink) write(data []byte) error {
	if s.unchecked += len(data); s.unchecked >= roomEvery {
		s.unchecked = 0
		if err := s.engine.room(s.ctx, roomEvery); err != nil {
			return err
		}
	}
	s.checksum, s.size = atomicfile.Checksum(s.checksum, data), s.size+int64(len(data))
	_, err := s.file.Write(data)
	return diskError(err)
}

func (s *fileSink) place(last *pb.WriteBlobContentRequest) error {
	if len(last.GetSha256()) != len(content.Hash{}) || last.GetChecksum() != s.checksum {
		return capability.Errorf(capability.Internal, "the content has changed on its way")
	}
	defer s.engine.cache.unsent.Add(blocks(s.size))
	defer s.engine.cache.stamp.Store(0)
	defer s.engine.keeper.missed.Store(true) // without a claim, the content may never get a name
	return diskError(s.file.Place(content.Hash(last.GetSha256())))
}

func (s *fileSink) close() {
	if err := s.file.Close(); err != nil {
		s.engine.cfg.Log.Warn("can't delete an unfinished upload of a blob; the next start does", "err", err)
	}
}

// remoteSink is a content on another node. The end of its context closes it.
type remoteSink struct {
	node   Node
	stream pb.BlobReplicaService_WriteBlobContentClient
	size   int64 // 0 once it was sent
}

func (s *remoteSink) write(data []byte) error {
	err := s.stream.Send(&pb.WriteBlobContentRequest{SizeBytes: s.size, Data: data})
	if s.size = 0; errors.Is(err, io.EOF) {
		if _, err = s.stream.CloseAndRecv(); err == nil {
			err = io.EOF
		}
	}
	return fromNode(err)
}

func (s *remoteSink) place(last *pb.WriteBlobContentRequest) error {
	err := s.stream.Send(last)
	if err == nil || errors.Is(err, io.EOF) {
		_, err = s.stream.CloseAndRecv()
	}
	return fromNode(err)
}

func (*remoteSink) close() {}

// fromNode converts the error of a call to another node. nil stays nil.
func fromNode(err error) error {
	if err == nil {
		return nil
	}
	e, _ := blob.FromWire(err)
	return e
}
