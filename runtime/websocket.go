package runtime

import (
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/websocket"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// longCall is how long a call must take to count as waiting, for [Instance.Busy].
const longCall = 5 * time.Millisecond

// Upgrader is an [http.ResponseWriter] whose connection can become a WebSocket.
type Upgrader interface {
	// Upgrade sends status 101 with the header, in place of WriteHeader. The caller must close the
	// connection.
	Upgrade() (*websocket.Conn, error)
}

// acceptWebSocket is response_begin with status 101. It returns the descriptor of the connection,
// and leaves another one as the number, which says when messages have arrived.
//
// It is no function of its own, because Go links Hijack into many guests that never call it. Older
// nodes would reject them all.
func (h *host) acceptWebSocket(x *handling) (int64, error) {
	wasi := h.preview1()
	notify := wasi.Notifier()
	client, err := h.upgrade(notify)
	if err != nil {
		return 0, err
	}
	x.begun, x.upgraded = true, true
	bell, ring := h.sockets.Bell(notify)
	if session := h.spec.Session; session != nil {
		session.WatchMessages(ring)
	}
	descriptor := wasi.AddSocket(client)
	h.number = int64(wasi.AddSocket(bell))
	return int64(descriptor), nil
}

// upgrade turns the connection of the guest's request into a WebSocket.
func (h *host) upgrade(notify func()) (*sockets.Socket, error) {
	to, ok := h.spec.Response.(Upgrader)
	if !ok {
		return nil, invalidArgument("this request can't become a WebSocket")
	}
	conn, err := to.Upgrade()
	if err != nil {
		return nil, capability.Errorf(capability.Unavailable, "accept the WebSocket: %v", err)
	}
	h.work.lingers = true
	h.work.noteWait()
	return h.sockets.Adopt(conn, notify), nil
}

func (w *work) noteWait() { w.waited.Store(int64(w.turn.cpu.read())) }

// Busy returns for how long a guest with a WebSocket has computed since it last waited. Any
// goroutine may call it.
func (i *Instance) Busy() time.Duration {
	return i.work.turn.cpu.read() - time.Duration(i.work.waited.Load())
}
