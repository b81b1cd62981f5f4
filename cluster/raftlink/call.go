package raftlink

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/stall"
)

// Handler answers the calls of other replicas. ctx ends when the caller or the gate has gone.
type Handler func(ctx context.Context, request []byte) (response []byte)

// ErrNoCalls is wrapped by the error of a call to a node that runs, but takes no calls. That is so
// while it starts or stops.
var ErrNoCalls = errors.New("the node takes no calls")

// A connection carries one call. The called node sends the byte accepted. Then the request and the
// response follow, each after its length in 4 bytes.
const (
	accepted   = '!'
	maxMessage = 1 << 30
	// requestTimeout is how long a caller may send nothing of its request.
	requestTimeout = time.Minute
)

// Handle makes the gate pass calls to h.
func (g *Gate) Handle(h Handler) { g.handler.Store(&h) }

// Call sends a request to the [Handler] of another replica, and returns its response. The node
// must accept the call within the timeout. After that, only ctx limits the call. Its bytes count as
// progress for package stall.
func (g *Gate) Call(ctx context.Context, address string, timeout time.Duration, request []byte) ([]byte, error) {
	if address == "" {
		return nil, errors.New("the peer's address is not known")
	}
	conn, err := g.dial(address, forCalls, timeout)
	if err != nil {
		return nil, err
	}
	conn = &stall.Conn{Conn: conn}
	stall.FollowConn(ctx, conn)
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // ends the reads and writes below
	if err := conn.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	if _, err = io.ReadFull(conn, make([]byte, 1)); errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		err = ErrNoCalls
	}
	if err == nil {
		err = errors.Join(conn.SetReadDeadline(time.Time{}), writeMessage(conn, request))
	}
	if err != nil {
		return nil, fmt.Errorf("call %s: %w", address, err)
	}
	response, err := readMessage(conn)
	if err != nil {
		return nil, fmt.Errorf("read the response of %s: %w", address, err)
	}
	return response, nil
}

// takeCall answers one call.
func (g *Gate) takeCall(conn net.Conn) {
	h := g.handler.Load()
	if h == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	g.work.Go(func() {
		select {
		case <-g.done:
			_ = conn.Close() // ends the reads and writes below
		case <-ctx.Done():
		}
	})
	if _, err := conn.Write([]byte{accepted}); err != nil {
		return
	}
	request, err := readMessage(&stall.Conn{Conn: conn, Patience: requestTimeout})
	if err != nil {
		return
	}
	g.work.Go(func() {
		defer cancel()
		_, _ = conn.Read(make([]byte, 1)) // returns when either side closes the connection
	})
	_ = writeMessage(conn, (*h)(ctx, request)) // the caller notices
}

func writeMessage(to io.Writer, message []byte) error {
	if len(message) > maxMessage {
		return fmt.Errorf("a message of %d bytes is too large", len(message))
	}
	_, err := (&net.Buffers{binary.BigEndian.AppendUint32(nil, uint32(len(message))), message}).WriteTo(to)
	return err
}

func readMessage(from io.Reader) ([]byte, error) {
	var length uint32
	if err := binary.Read(from, binary.BigEndian, &length); err != nil {
		return nil, err
	}
	message, err := io.ReadAll(io.LimitReader(from, int64(min(length, maxMessage))))
	if err == nil && len(message) != int(length) {
		err = io.ErrUnexpectedEOF
	}
	return message, err
}
