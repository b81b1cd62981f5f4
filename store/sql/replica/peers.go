package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// blocksPerCall is the most blocks that one replica asks of another at once.
	blocksPerCall = 1024
	// callTimeout is how long a call of a replica may make no progress.
	callTimeout = 2 * lagPatience
)

// reply is what another replica has answered.
type reply struct {
	*pb.CopyResponse // nil after an error

	from raft.Server
	err  error
}

// peers returns the other members of the group, with or without a vote.
func (g *Group) peers(s *seat) []raft.Server {
	all := slices.Clone(s.Raft.GetConfiguration().Configuration().Servers)
	return slices.DeleteFunc(all, func(m raft.Server) bool { return string(m.ID) == g.nodeID })
}

// askAll sends a request to several replicas at once, and returns their replies as they arrive.
func (g *Group) askAll(ctx context.Context, s *seat, peers []raft.Server, request *pb.CopyRequest) iter.Seq[reply] {
	return func(yield func(reply) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		raw, err := proto.Marshal(request)
		replies := make(chan reply, len(peers)) // buffered, so that late replies don't block
		for _, peer := range peers {
			go func() { // ends with the call
				r := reply{from: peer, err: err}
				if err == nil {
					r.CopyResponse, r.err = g.ask(ctx, s, peer, raw)
				}
				replies <- r
			}()
		}
		for range peers {
			select {
			case r := <-replies:
				if !yield(r) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}

// askNode asks one replica from the current seat.
func (g *Group) askNode(ctx context.Context, nodeID string, request *pb.CopyRequest) (*pb.CopyResponse, error) {
	s := g.Current()
	raw, err := proto.Marshal(request)
	if err != nil || s == nil {
		return nil, cmp.Or(err, errBehind)
	}
	return g.ask(ctx, s, raft.Server{ID: raft.ServerID(nodeID)}, raw)
}

// errRefused is wrapped by the error for a replica that has answered without a result.
var errRefused = errors.New("the replica refuses")

func (g *Group) ask(ctx context.Context, s *seat, peer raft.Server, request []byte) (*pb.CopyResponse, error) {
	var raw []byte
	err := stall.Do(ctx, callTimeout, func(ctx context.Context) (err error) {
		raw, err = g.Call(ctx, s, string(peer.ID), request)
		return err
	})
	if err != nil {
		return nil, err
	}
	response := &pb.CopyResponse{}
	if err := proto.Unmarshal(raw, response); err != nil {
		return nil, err
	}
	if response.GetFailure() != "" {
		return nil, fmt.Errorf("%w: %s", errRefused, response.GetFailure())
	}
	return response, nil
}

// answer returns the response to another replica's request.
func (g *Group) answer(ctx context.Context, s *seat, raw []byte) []byte {
	request, response := &pb.CopyRequest{}, &pb.CopyResponse{Failure: "the request is not known"}
	if proto.Unmarshal(raw, request) != nil {
		request.Reset()
	}
	f, k := s.State, key{request.GetProviderId(), request.GetName()}
	switch kind := request.GetKind(); kind {
	case pb.CopyRequest_KIND_BLOCKS:
		response = f.blocks(k, request.GetBlocks())
	case pb.CopyRequest_KIND_FILES:
		response = f.offer(request.GetIndex())
	case pb.CopyRequest_KIND_HASHES:
		response = &pb.CopyResponse{Hashes: hashesOf(f.withFile(k), uint32(request.GetAfter()))}
	case pb.CopyRequest_KIND_FINISH:
		g.transactions.finish(ctx, request.GetAfter())
		response = &pb.CopyResponse{}
	case pb.CopyRequest_KIND_SHOWN:
		if response = notCurrent(); await(ctx, s, request.GetIndex()) && g.lender.awaitAllShown(ctx) == nil && s.Leads() {
			response = &pb.CopyResponse{}
		}
	case pb.CopyRequest_KIND_SUMS, pb.CopyRequest_KIND_CHECKSUMS, pb.CopyRequest_KIND_HISTORY:
		publish(s)
		switch ready := await(ctx, s, request.GetIndex()); {
		case ready && kind == pb.CopyRequest_KIND_HISTORY:
			response = f.exportHistory(request)
		case ready && kind == pb.CopyRequest_KIND_SUMS:
			response = f.sums()
		case ready:
			response = f.checksums(k)
		default:
			response = notCurrent()
		}
	default:
	}
	raw, err := proto.Marshal(response)
	if err != nil {
		return []byte{0} // which is no message
	}
	return raw
}

func notCurrent() *pb.CopyResponse { return &pb.CopyResponse{Failure: "the copy isn't current"} }

// blocks returns those of the wanted blocks that have the wanted checksums here.
func (f *fsm) blocks(k key, wanted map[uint32]uint32) *pb.CopyResponse {
	response := &pb.CopyResponse{Blocks: map[uint32][]byte{}}
	s := f.withFile(k)
	if s == nil || len(wanted) > blocksPerCall {
		return response
	}
	for n, checksum := range wanted {
		block := make([]byte, pages.BlockSize)
		switch own, err := s.file.Check(n, block); {
		case pages.Checksum(block) == checksum:
			response.Blocks[n] = block
		case isDamage(err) && own == checksum:
			response.Damaged = append(response.Damaged, n)
		}
	}
	return response
}

// betweenEntries returns what describe says about the files, with the last entry that they have.
func (f *fsm) betweenEntries(describe func(*pb.CopyResponse)) *pb.CopyResponse {
	f.applying.Lock()
	defer f.applying.Unlock()
	response := &pb.CopyResponse{Index: f.applied.Load()}
	if describe(response); !f.caughtUp.Load() || f.isBroken() {
		return notCurrent()
	}
	return response
}

// sums returns the sum of each database.
func (f *fsm) sums() *pb.CopyResponse {
	return f.betweenEntries(func(response *pb.CopyResponse) {
		for _, s := range f.databases() {
			if now := s.file.State(); now.Size > 0 {
				response.Sums = append(response.Sums, &pb.DatabaseSum{ProviderId: s.provider, Name: s.name, Sum: now.Sum})
			}
		}
	})
}

// checksums returns the checksums of a database.
func (f *fsm) checksums(k key) *pb.CopyResponse {
	return f.betweenEntries(func(response *pb.CopyResponse) {
		if s := f.withFile(k); s != nil {
			checksums, now := s.file.Checksums()
			response.Size, response.Checksums = now.Size, encodeChecksums(checksums)
		}
	})
}
