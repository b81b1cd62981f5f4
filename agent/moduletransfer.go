package agent

import (
	"context"
	"errors"
	"fmt"
	"io"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/modulewire"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// moduleService is the gRPC service for modules.
type moduleService struct {
	pb.UnimplementedModuleServiceServer

	agent *Agent
}

// StatModule implements the RPC of that name.
func (s *moduleService) StatModule(_ context.Context, req *pb.StatModuleRequest) (*pb.StatModuleResponse, error) {
	hash, err := parseHash(req.GetModuleHash())
	if err != nil {
		return nil, err
	}
	size, ok := s.agent.modules.keeper.has(hash)
	return &pb.StatModuleResponse{
		Present: ok, SizeBytes: uint64(size), AcceptsCompressed: true, CopiedBytes: s.agent.modules.copiedBytes(hash),
	}, nil
}

// ListModules implements the RPC of that name.
func (s *moduleService) ListModules(ctx context.Context, _ *pb.ListModulesRequest) (*pb.ListModulesResponse, error) {
	held, err := s.agent.modules.heldModules()
	if err != nil {
		return nil, err
	}
	s.agent.modules.describe(ctx, held)
	return &pb.ListModulesResponse{Modules: held}, nil
}

// FetchModule implements the RPC of that name.
func (s *moduleService) FetchModule(req *pb.FetchModuleRequest, stream grpc.ServerStreamingServer[pb.FetchModuleResponse]) error {
	hash, err := parseHash(req.GetModuleHash())
	if err != nil {
		return err
	}
	r, size, err := s.agent.modules.store.Open(hash)
	if errors.Is(err, modulestore.ErrNotFound) {
		return rpc.Errorf(rpc.ModuleNotFound, "node %s does not have module %s", s.agent.cfg.NodeName, hash)
	}
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }() // it was only read
	if req.GetOffset() > uint64(size) {
		return rpc.Errorf(rpc.InvalidRequest, "module %s has only %d bytes: invalid offset %d", hash.Short(), size, req.GetOffset())
	}
	if _, err := r.Seek(int64(req.GetOffset()), io.SeekStart); err != nil {
		return fmt.Errorf("module %s: %w", hash.Short(), err)
	}
	var codec modulewire.Codec
	m := &pb.FetchModuleResponse{SizeBytes: uint64(size)}
	for chunk, err := range modulewire.Chunks(r, size-int64(req.GetOffset())) {
		if err != nil {
			return fmt.Errorf("read module %s: %w", hash.Short(), err)
		}
		m.Chunk, m.Compressed = codec.Encode(chunk, req.GetAcceptsCompressed())
		if err := stream.Send(m); err != nil {
			return err
		}
		m = &pb.FetchModuleResponse{}
	}
	return nil
}

// PushModule implements the RPC of that name.
func (s *moduleService) PushModule(stream grpc.ClientStreamingServer[pb.PushModuleRequest, pb.PushModuleResponse]) error {
	a, ctx := s.agent, stream.Context()
	first, err := stream.Recv()
	if err != nil {
		return fmt.Errorf("receive a module: %w", err)
	}
	hash, err := parseHash(first.GetModuleHash())
	if err != nil {
		return err
	}
	if size := first.GetSizeBytes(); size > modulestore.MaxSize {
		return rpc.Errorf(rpc.InvalidRequest, "module %s has %d bytes: the maximum is %d", hash.Short(), size, modulestore.MaxSize)
	}
	defer a.modules.keeper.use(hash)()
	var copies *copies
	if _, ok := a.modules.store.Has(hash); !ok {
		sender := senderOf(ctx, first)
		if !a.modules.pushes.Take(ctx, sender, 1) {
			return context.Cause(ctx)
		}
		copies, err = a.modules.receive(hash, first, stream)
		err = a.self.diskError(err)
		a.modules.pushes.Give(sender, 1)
	} else if !first.GetReplica() {
		module, size, err := a.modules.store.Open(hash)
		if err != nil {
			return err
		}
		copies = a.modules.copyToVoters(ctx, hash, size, module)
	}
	if err != nil {
		copies.abandon()
		return err
	}
	return stream.SendAndClose(&pb.PushModuleResponse{
		ModuleHash: string(hash), NodeIds: append([]string{a.cfg.NodeID}, copies.finish()...),
	})
}

// senderOf returns whose share a push uses. A module belongs to no app yet, so each token has a
// share. The copies from other nodes have one together.
func senderOf(ctx context.Context, first *pb.PushModuleRequest) string {
	caller, _ := rpc.CallerOf(ctx)
	if caller.User == nil && first.GetReplica() {
		return ""
	}
	return caller.String()
}

// receive stores a pushed module or packed files, starting with the first message. It rejects
// anything else at its first bytes, and truncated modules at their end. Unless this is a copy
// itself, it copies the module to the voters, which it doesn't wait for.
func (ms *modules) receive(
	hash modulestore.Hash, m *pb.PushModuleRequest, stream grpc.ClientStreamingServer[pb.PushModuleRequest, pb.PushModuleResponse],
) (copies *copies, err error) {
	var codec modulewire.Codec
	chunk, err := codec.Decode(m)
	if err != nil {
		return nil, err
	}
	packed := files.IsImage(chunk) // completely checked when they are mounted
	if err := wasm.Check(chunk); err != nil && !packed {
		return nil, rpc.Errorf(rpc.InvalidRequest, "module %s: %w", hash.Short(), err)
	}
	in, err := ms.store.Receive(hash, int64(m.GetSizeBytes()))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	if err := in.Restart(); err != nil { // an earlier transfer may have left a part, but this one sends everything
		return nil, err
	}
	size, replica := m.GetSizeBytes(), m.GetReplica()
	outline := &wasm.Outline{}
	for {
		if _, err := outline.Write(chunk); err != nil {
			return nil, err
		}
		if uint64(in.Offset())+uint64(len(chunk)) > size {
			return nil, rpc.Errorf(rpc.InvalidRequest, "module %s: received more than the announced %d bytes", hash.Short(), size)
		}
		if _, err := in.Write(chunk); err != nil {
			return nil, err
		}
		if m, err = stream.Recv(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("receive module %s: %w", hash.Short(), err)
		}
		if chunk, err = codec.Decode(m); err != nil {
			return nil, err
		}
	}
	if got := uint64(in.Offset()); got < size {
		return nil, rpc.Errorf(rpc.InvalidRequest, "module %s: received only %d of the announced %d bytes", hash.Short(), got, size)
	}
	if err := outline.Close(); err != nil && !packed {
		return nil, errors.Join(rpc.Errorf(rpc.InvalidRequest, "module %s: %w", hash.Short(), err), in.Discard())
	}
	if err := in.Verify(); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if !replica {
		module, err := in.Open()
		if err != nil {
			return nil, err
		}
		copies = ms.copyToVoters(stream.Context(), hash, int64(size), module) // while it is written to this disk
	}
	return copies, in.Commit()
}

func parseHash(s string) (modulestore.Hash, error) {
	hash, err := modulestore.ParseHash(s)
	if err != nil {
		return "", rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return hash, nil
}
