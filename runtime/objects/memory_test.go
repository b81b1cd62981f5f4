package objects

import (
	"testing"
	"testing/synctest"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
)

// Unsent messages were limited for each object, but not for the node.
func TestStalledClientsOfAllObjectsShareTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 64 << 20
		p, stalled, refused := &Program{App: "chat", Memory: ram.New(limit)}, make(chan struct{}), 0
		frame := outgoing{Frame: Frame{websocket.OpBinary, make([]byte, 1<<20)}}
		for range 8 {
			s := &Accepted{object: &object{}}
			s.chargeTo(p)
			s.Listen(func(Frame) { <-stalled })
			for range 20 {
				if _, short := s.enqueue(frame); short {
					refused++
				}
			}
		}
		if held := p.Memory.Usage()["chat"][ram.Messages]; held > limit/2 || refused != 7 {
			t.Errorf("%d bytes wait, and %d sockets were closed", held, refused)
		}
		close(stalled)
		if synctest.Wait(); len(p.Memory.Usage()) > 0 {
			t.Errorf("after the last frame: %v", p.Memory.Usage())
		}
	})
}
