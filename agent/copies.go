package agent

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc/modulewire"
)

// A copy may make no progress for copyPatience, plus the time to sync the module at copyRate. Once
// most voters have the module, a push waits only that long for the others. They fetch the rest
// later.
const (
	copyPatience = 3 * time.Second
	copyRate     = 16 << 20 // bytes per second
)

var errSlowCopy = errors.New("the push doesn't wait any longer, so the voter fetches the rest later")

// copies are the copies of a pushed module that are being sent to the voters. A nil pointer has
// none.
type copies struct {
	of     *modules
	module *os.File
	sent   atomic.Uint64 // bytes
	cancel context.CancelFunc
	going  sync.WaitGroup

	mu   sync.Mutex // guards have
	have []string   // ids of the voters that have the module
}

// copyToVoters starts to copy a module to the voters. The caller must finish or abandon the copies,
// which closes the module.
func (ms *modules) copyToVoters(ctx context.Context, hash modulestore.Hash, size int64, module *os.File) *copies {
	c, voters := &copies{of: ms, module: module}, ms.voters.Voters()
	ms.copying.Store(c, hash)
	ctx, cancel := context.WithCancelCause(ctx)
	c.cancel = func() { cancel(nil) }
	patience := copyPatience + time.Duration(size/copyRate)*time.Second
	endSoon := func() { time.AfterFunc(patience, func() { cancel(errSlowCopy) }) }
	if _, limited := ctx.Deadline(); limited { // slow copies must not make the push fail
		endSoon()
	}
	needed := len(voters)/2 + 1
	if slices.ContainsFunc(voters, func(v Voter) bool { return v.NodeID == ms.self.id }) {
		needed--
	}
	for _, v := range voters {
		if v.NodeID == ms.self.id || v.Addr == "" {
			continue
		}
		c.going.Go(func() {
			err := stall.Do(ctx, patience, func(ctx context.Context) error {
				_, err := modulewire.Push{
					Hash: string(hash), Size: uint64(size), Chunks: modulewire.Chunks(io.NewSectionReader(module, 0, size), size),
					Replica: true, Sent: func(n int) { c.sent.Add(uint64(n)) },
				}.To(ctx, pb.NewModuleServiceClient(ms.peers.Conn(v.NodeID, v.Addr)))
				return err
			})
			if err != nil {
				ms.log.WarnContext(ctx, "could not copy a module to a voter", "module", string(hash),
					"peer_id", v.NodeID, "addr", v.Addr, "err", causeOr(ctx, err))
				return
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.have = append(c.have, v.NodeID); len(c.have) == needed {
				endSoon()
			}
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
	c.of.copying.Delete(c)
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

// copiedBytes returns how much the copies of a module that are in flight have sent.
func (ms *modules) copiedBytes(hash modulestore.Hash) (sent uint64) {
	for c, of := range ms.copying.Range {
		if of == hash {
			sent += c.(*copies).sent.Load()
		}
	}
	return sent
}
