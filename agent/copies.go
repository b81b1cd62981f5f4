package agent

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// copyPatience and copyRate limit how long a push waits for the copies on the voters: a few
// seconds, plus the time for the module's size on a slow network. A voter without a copy fetches
// the module when it needs it.
const (
	copyPatience = 3 * time.Second
	copyRate     = 16 << 20 // bytes per second
)

// copies are the copies of a pushed module that are being sent to the voters. A nil pointer has
// none.
type copies struct {
	module *os.File
	cancel context.CancelFunc
	going  sync.WaitGroup

	mu   sync.Mutex // guards have
	have []string   // ids of the voters that have the module
}

// copyToVoters starts to copy a module to the voters. The caller must finish or abandon the copies,
// which closes the module.
func (ms *modules) copyToVoters(ctx context.Context, hash modulestore.Hash, size int64, module *os.File) *copies {
	c := &copies{module: module}
	ctx, c.cancel = context.WithTimeout(ctx, copyPatience+time.Duration(size/copyRate)*time.Second)
	for _, v := range ms.voters.Voters() {
		if v.NodeID == ms.self.id || v.Addr == "" {
			continue
		}
		c.going.Go(func() {
			if err := ms.copyTo(ctx, v, hash, io.NewSectionReader(module, 0, size)); err != nil {
				ms.log.WarnContext(ctx, "could not copy a module to a voter", "module", string(hash),
					"peer_id", v.NodeID, "addr", v.Addr, "err", err)
				return
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			c.have = append(c.have, v.NodeID)
		})
	}
	return c
}

// finish waits for the copies, and returns the ids of the voters that have the module. A slow or
// unreachable voter doesn't make the push fail.
func (c *copies) finish() []string {
	if c == nil {
		return nil
	}
	c.going.Wait()
	c.cancel()
	_ = c.module.Close() // it was only read
	return c.have
}

// abandon ends the copies of a module that this node could not store.
func (c *copies) abandon() {
	if c != nil {
		c.cancel()
		c.finish()
	}
}

func (ms *modules) copyTo(ctx context.Context, v Voter, hash modulestore.Hash, module *io.SectionReader) error {
	conn := ms.peers.Conn(v.NodeID, v.Addr)
	client := pb.NewModuleServiceClient(conn)
	stat, err := client.StatModule(ctx, &pb.StatModuleRequest{ModuleHash: string(hash)})
	if err != nil {
		return err
	}
	if stat.GetPresent() {
		return nil
	}
	stream, err := client.PushModule(ctx)
	if err != nil {
		return err
	}
	m := &pb.PushModuleRequest{ModuleHash: string(hash), SizeBytes: uint64(module.Size()), Replica: true}
	err = inChunks(module, func(chunk []byte) error {
		m.Chunk = chunk
		err := stream.Send(m)
		m = &pb.PushModuleRequest{}
		return err
	})
	if err != nil && !errors.Is(err, io.EOF) { // EOF means that the other side has already answered
		return err
	}
	_, err = stream.CloseAndRecv()
	return err
}
