package objects

import (
	"io"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/internal/websocket"
)

// Frame is a whole message of a WebSocket, or its close frame.
type Frame struct {
	Op   websocket.Opcode
	Data []byte
}

func (f Frame) closes() bool { return f.Op == websocket.OpClose }

// CloseFrame returns a close frame. The code [websocket.Abnormal] stands for a lost connection.
func CloseFrame(code websocket.Code, reason string) Frame {
	return Frame{websocket.OpClose, websocket.Closing{Code: code, Reason: reason}.Payload()}
}

func closingFor(err error) Frame {
	switch failureOf(err) {
	case Reset:
		return CloseFrame(websocket.InternalError, "the service failed; its log says why")
	case Overloaded:
		return CloseFrame(websocket.TryAgainLater, "the service is overloaded")
	default:
		return CloseFrame(websocket.Restart, "the service is being replaced or moved")
	}
}

// Socket is one end of a WebSocket. Both directions end with a close frame, whatever happens.
type Socket interface {
	// Send waits while the other end is behind. It drops what that can't get.
	Send(f Frame)
	// Listen has a function called for each frame of the other end, one after another. It is called
	// once.
	Listen(receive func(Frame))
}

// Join passes the frames of two sockets to each other.
func Join(a, b Socket) {
	a.Listen(b.Send)
	b.Listen(a.Send)
}

// Abandon ends a socket to which nobody listens. It doesn't wait.
func Abandon(s Socket) {
	s.Listen(func(Frame) {})
	go s.Send(CloseFrame(websocket.Abnormal, "")) // it ends when the object takes it, or is reset
}

// closeWithin is how long another node may take to answer a close frame.
const closeWithin = 5 * time.Second

// connection is a socket whose other end is a client or another node.
type connection struct {
	conn io.ReadWriteCloser
	// dialed is true on the caller's side of a connection between nodes.
	dialed  bool
	writing sync.Mutex
}

// Connected returns the socket for a connection that this node has accepted.
func Connected(conn *websocket.Conn) Socket { return &connection{conn: conn} }

// Send implements [Socket].
func (c *connection) Send(f Frame) {
	if f.closes() && websocket.ParseClosing(f.Data).Code == websocket.Abnormal {
		c.close()
		return
	}
	if f.closes() && c.dialed {
		time.AfterFunc(closeWithin, c.close)
	}
	header := websocket.Header{Opcode: f.Op, Final: true, Masked: c.dialed, Length: uint64(len(f.Data))} // with a mask of zeros
	c.writing.Lock()
	defer c.writing.Unlock()
	if _, err := c.conn.Write(append(header.Append(nil), f.Data...)); err != nil {
		c.close() // the reader reports the end
	}
}

func (c *connection) close() { _ = c.conn.Close() } // it may be closed already

// Listen implements [Socket].
func (c *connection) Listen(receive func(Frame)) {
	go func() { // it ends with the connection
		last, err := c.read(receive)
		if err != nil && c.dialed {
			last = closingFor(errMoved)
		}
		if err == nil {
			c.Send(last)
		}
		c.close()
		receive(last)
	}()
}

// The sizes of the buffer for reading, in bytes. Thousands of idle connections have one.
const idleBuffer, busyBuffer = 512, 32 << 10

// read passes messages on, and returns the close frame. It returns an error if it has made that up.
func (c *connection) read(receive func(Frame)) (Frame, error) {
	var frames websocket.Assembler
	for buffer := make([]byte, idleBuffer); ; {
		switch op, data, whole := frames.Next(); {
		case !whole:
			if busy := frames.Size() > 0; busy && len(buffer) == idleBuffer {
				buffer = make([]byte, busyBuffer)
			} else if !busy && len(buffer) == busyBuffer {
				buffer = make([]byte, idleBuffer)
			}
			n, err := c.conn.Read(buffer)
			if frames.Add(buffer[:n]); n == 0 && err != nil {
				return CloseFrame(websocket.Abnormal, ""), err
			}
		case op == websocket.OpPing:
			c.Send(Frame{websocket.OpPong, data})
		case op == websocket.OpClose:
			return checkedClose(websocket.ParseClosing(data)), nil
		case op == websocket.OpText && !utf8.Valid(data):
			return CloseFrame(websocket.InvalidText, "a text is not UTF-8"), nil
		case op != websocket.OpPong:
			receive(Frame{op, data})
		}
	}
}

func checkedClose(why websocket.Closing) Frame {
	switch {
	case !utf8.ValidString(why.Reason):
		return CloseFrame(websocket.InvalidText, "")
	case !why.Code.MayBeSent() && why.Code != websocket.NoCode:
		return CloseFrame(websocket.ProtocolError, "")
	}
	return CloseFrame(why.Code, why.Reason)
}
