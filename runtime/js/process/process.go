package process

import (
	"errors"
	"io"

	"github.com/tetratelabs/wazero/sys"

	"github.com/wasmatrix/wasmatrix/internal/listeners"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// Functions are those that the TypeScript of this directory declares.
var Functions = native.Functions{
	"processArguments": ofProcess(func(c *native.Call) (any, error) { return c.Process.Args, nil }),
	"processEvents":    ofProcess(func(c *native.Call) (any, error) { return c.Process.Take(c.Bytes(0)), nil }),
	"processListen":    ofProcess(listen),
	"processExit":      ofProcess(func(c *native.Call) (any, error) { panic(sys.NewExitError(uint32(uint8(c.Int(0))))) }),
	"processCPU":       ofProcess(func(c *native.Call) (any, error) { return float64(c.Computed().Microseconds()), nil }),
	"processMemory":    func(c *native.Call) (any, error) { return []any{c.MemoryUsed(), c.MemoryLimit}, nil },

	"processAttached": ofProcess(func(c *native.Call) (any, error) { return c.Process.Attached, nil }),
	"processWrite":    ofProcess(writeOutput),
	"processRead":     readInput,

	"clientPeer":  ofClient(func(_ *native.Call, conn *live.Conn) any { return conn.Peer }),
	"clientPort":  ofClient(func(_ *native.Call, conn *live.Conn) any { return conn.Port }),
	"clientRead":  ofClient(read),
	"clientWrite": ofClient(write),
	"clientClose": ofClient(shut),
}

func ofProcess(f native.Function) native.Function {
	return func(c *native.Call) (any, error) {
		if c.Process == nil {
			return nil, native.TypeError("this script is no process")
		}
		return f(c)
	}
}

// ofClient adapts a function whose first argument is the number of a connection.
func ofClient(f func(*native.Call, *live.Conn) any) native.Function {
	return ofProcess(func(c *native.Call) (any, error) {
		conn := c.Process.Conn(uint32(c.Int(0)))
		if conn == nil {
			return nil, native.Coded("EBADF", "%v", live.ErrClosed)
		}
		return f(c, conn), nil
	})
}

// writeOutput writes bytes as they are to standard output or standard error.
func writeOutput(c *native.Call) (any, error) {
	to := c.Stdout
	if c.Int(0) == 2 {
		to = c.Stderr
	}
	if to == nil {
		return nil, nil
	}
	_, err := to.Write(c.Bytes(1))
	return nil, err
}

// readInput returns how many bytes of standard input it has read. Only a process has any. All of it
// has arrived before the main process starts, and a child waits for it.
func readInput(c *native.Call) (any, error) {
	if c.Process == nil || c.Stdin == nil {
		return 0, nil
	}
	n, err := c.Stdin.Read(c.Bytes(0))
	if errors.Is(err, io.EOF) {
		return n, nil
	}
	return n, err
}

// listen takes all listeners of the guest.
func listen(c *native.Call) (any, error) {
	const most, longest = 1024, 256
	var open []listeners.Listener
	for _, word := range c.Texts(0) {
		if len(open) < most && len(word) <= longest {
			open = append(open, listeners.Parse(word))
		}
	}
	c.Process.Offer(open)
	return nil, nil
}

// buffer is shared by all connections, so that an idle one needs none.
type buffer [64 << 10]byte

// read returns bytes, which are empty at the end, or nothing until the next event.
func read(c *native.Call, conn *live.Conn) any {
	b := native.State[buffer](c.Run)
	n, err := conn.Receive(b[:])
	if err != nil {
		return nil
	}
	return b[:n]
}

// write returns how many bytes must wait for the next event, or -1 if the client has left.
func write(c *native.Call, conn *live.Conn) any {
	var err error
	left := 0
	for _, chunk := range c.Chunks(1) {
		for len(chunk) > 0 && err == nil {
			var n int
			n, err = conn.Send(chunk)
			chunk = chunk[n:]
		}
		left += len(chunk)
	}
	if errors.Is(err, live.ErrClosed) {
		return -1
	}
	return left
}

func shut(c *native.Call, conn *live.Conn) any {
	conn.Shut(c.Bool(1))
	return nil
}
