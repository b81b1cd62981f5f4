package modulewire

import (
	"context"
	"errors"
	"io"
	"iter"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// Patience is how long a user's push may make no progress. It allows for a busy disk.
	Patience = time.Minute
	// copiesAsked is how often a push asks how far the copies to the voters are.
	copiesAsked = 2 * time.Second
)

// Push describes the upload of a module.
type Push struct {
	Hash   string
	Size   uint64
	Chunks iter.Seq2[[]byte, error]
	// Replica marks a copy between nodes. It is not passed on, nor sent to a node that has the module.
	Replica bool
	// Sent is told the size of each chunk that was sent; may be nil.
	Sent func(bytes int)
}

// To makes one attempt, and reports its progress to package stall. Except for a replica, it returns
// the ids of the nodes that have the module.
func (p Push) To(ctx context.Context, node pb.ModuleServiceClient) (holders []string, _ error) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var reached peer.Peer
	stat, err := node.StatModule(ctx, &pb.StatModuleRequest{ModuleHash: p.Hash}, grpc.Peer(&reached))
	if err != nil || p.Replica && stat.GetPresent() {
		return nil, err
	}
	compress := stat.GetAcceptsCompressed() && !p.staysOnHost(reached)
	stream, err := node.PushModule(ctx)
	if err != nil {
		return nil, err
	}
	if !p.Replica { // a node that has the module copies it at once, and reads no further chunks
		asking.Go(func() { p.followCopies(ctx, node) })
	}
	var codec Codec
	m := &pb.PushModuleRequest{ModuleHash: p.Hash, SizeBytes: p.Size, Replica: p.Replica}
	for chunk, err := range p.Chunks {
		if err != nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "read the module: %w", err)
		}
		m.Chunk, m.Compressed = codec.Encode(chunk, compress)
		if err := stream.Send(m); errors.Is(err, io.EOF) {
			break // the node has already answered: it has all it needs, or failed
		} else if err != nil {
			return nil, err
		}
		stall.Progress(ctx)
		if m = (&pb.PushModuleRequest{}); p.Sent != nil {
			p.Sent(len(chunk))
		}
	}
	resp, err := stream.CloseAndRecv()
	return resp.GetNodeIds(), err
}

// staysOnHost reports whether the receiver is on this host, where compression only takes time. A
// user's connection to localhost may be a tunnel.
func (p Push) staysOnHost(to peer.Peer) bool {
	from, overTCP := to.LocalAddr.(*net.TCPAddr)
	if overTCP {
		return p.Replica && (from.IP.Equal(net.IPv4(127, 0, 0, 1)) || from.IP.Equal(net.IPv6loopback))
	}
	return to.Addr != nil && to.Addr.Network() == "unix"
}

// followCopies reports progress while the node sends the module on to the voters.
func (p Push) followCopies(ctx context.Context, node pb.ModuleServiceClient) {
	for copied := uint64(0); retry.Pause(ctx, copiesAsked); {
		// The push itself reports errors.
		if stat, err := node.StatModule(ctx, &pb.StatModuleRequest{ModuleHash: p.Hash}); err == nil && stat.GetCopiedBytes() != copied {
			copied = stat.GetCopiedBytes()
			stall.Progress(ctx)
		}
	}
}
