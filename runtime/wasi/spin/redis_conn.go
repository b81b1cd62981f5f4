package spin

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/sockets"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// redisConn is a connection to a Redis server. It uses one of the guest's sockets, so it has their
// permissions and limits, and ends when they are revoked.
type redisConn struct {
	socket *waitingSocket
	in     *bufio.Reader
	out    *bufio.Writer
	busy   bool
	broken error // why no further command can be sent, or nil
}

// dialRedis connects to redis://USER:PASSWORD@HOST:PORT/DATABASE, or with TLS to rediss://.
func dialRedis(c world.Call, address string) (_ *redisConn, err error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" || u.Hostname() == "" {
		return nil, errRedisAddress
	}
	first, err := firstCommands(u)
	if err != nil {
		return nil, err
	}
	server := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "6379"))
	socket, err := c.Connect(server)
	if err != nil {
		return nil, fmt.Errorf("connect to Redis at %s: %w", server, err)
	}
	r, ready := &redisConn{socket: &waitingSocket{socket: socket}}, false
	defer func() {
		if !ready { // also if the guest cancels the call
			socket.Close()
		}
	}()
	var conn net.Conn = r.socket
	if u.Scheme == "rediss" {
		conn = tls.Client(conn, &tls.Config{ServerName: u.Hostname(), MinVersion: tls.VersionTLS12})
	}
	r.in, r.out = bufio.NewReader(conn), bufio.NewWriter(conn)

	c.Wait(world.Until(socket.Writable))
	_, err = socket.Connected()
	memory := newShare(c.Guest)
	defer memory.release()
	for ; err == nil && len(first) > 0; first = first[1:] {
		_, err = r.do(c, first[0], memory)
	}
	if err != nil {
		return nil, fmt.Errorf("connect to Redis at %s: %w", server, err)
	}
	ready = true
	return r, nil
}

// firstCommands returns the commands that sign in, and choose the database.
func firstCommands(u *url.URL) (commands [][][]byte, err error) {
	if password, ok := u.User.Password(); ok && u.User.Username() != "" {
		commands = append(commands, [][]byte{[]byte("AUTH"), []byte(u.User.Username()), []byte(password)})
	} else if ok {
		commands = append(commands, [][]byte{[]byte("AUTH"), []byte(password)})
	}
	database := cmp.Or(strings.Trim(u.Path, "/"), "0")
	if n, err := strconv.ParseUint(database, 10, 31); err != nil {
		return nil, errRedisAddress
	} else if n > 0 {
		commands = append(commands, [][]byte{[]byte("SELECT"), []byte(database)})
	}
	return commands, nil
}

// Drop implements [abi.Dropper].
func (r *redisConn) Drop(context.Context) { r.socket.socket.Close() }

var errRedisCanceled = errors.New("an earlier command was canceled before its reply; open a new connection to Redis")

// do sends a command and returns its reply. Commands of several tasks take turns.
func (r *redisConn) do(c world.Call, words [][]byte, memory *share) ([]redisValue, error) {
	c.Wait(world.Until(func() bool { return !r.busy }))
	if r.broken != nil {
		return nil, r.broken
	}
	r.busy, r.broken, r.socket.call = true, errRedisCanceled, c
	defer func() { r.busy, r.socket.call = false, world.Call{} }()
	var reply []redisValue
	err := writeCommand(r.out, words)
	if err == nil {
		reply, err = readReply(r.in, memory)
	}
	if _, refused := errors.AsType[redisError](err); err != nil && !refused {
		r.broken = fmt.Errorf("the connection to Redis has ended: %w", err)
		return nil, r.broken
	}
	r.broken = nil
	return reply, err
}

// waitingSocket is a socket whose reads and writes suspend the current call of the guest.
type waitingSocket struct {
	net.Conn // nil; TLS only reads and writes

	socket *sockets.Socket
	call   world.Call
}

func (s *waitingSocket) Read(b []byte) (int, error) {
	s.call.Wait(world.Until(s.socket.Readable))
	s.call.Yield(s.call.Context)
	return s.socket.Read(b) //nolint:wrapcheck // readers compare it with io.EOF
}

func (s *waitingSocket) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		s.call.Wait(world.Until(s.socket.Writable))
		var n int
		n, err = s.socket.Write(b[written:])
		written += n
	}
	return written, err //nolint:wrapcheck // the caller explains it
}
