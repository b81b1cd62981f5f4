package external

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// link is a connection from the node to the server.
type link struct {
	session

	socket    *net.TCPConn // closing it ends every call of the session
	database  string
	idleSince time.Time
	opened    time.Time
	readOnly  bool // its server was, at the last look
}

// session speaks the protocol of a server. Only cancel and terminate may be called while another
// method runs.
type session interface {
	// run runs a statement, and writes its outcome to out. It returns the server's own error if that
	// has rejected the statement, and a [*capability.Error] if it was rejected on the node.
	run(st capability.Statement, out *result) error
	inTransaction() bool
	// broken reports whether the connection has failed.
	broken() bool
	ping() error
	// refusesWrites asks whether the server is read-only, whatever the guest has set.
	refusesWrites() (bool, error)
	// reset undoes everything that statements have done to the session, or returns an error.
	reset() error
	// cancel asks the server to end the statement in progress.
	cancel(ctx context.Context) error
	// terminate asks the server to end the session.
	terminate(ctx context.Context) error
	// quit says goodbye to the server, without waiting for an answer.
	quit()
}

// grace is how long a server has to cancel a statement, and then to end its session.
const grace = 3 * time.Second

// setUp prepares a new link, or closes it. ctx must have a deadline.
func (l *link) setUp(ctx context.Context, prepare func() error) error {
	deadline, _ := ctx.Deadline()
	err := l.within(time.Until(deadline), prepare)
	if err == nil {
		err = l.within(time.Until(deadline), l.look)
	}
	if err != nil {
		l.close()
	}
	l.opened = time.Now()
	return err
}

// look finds out whether the server is read-only, and returns an error if it doesn't answer.
func (l *link) look() (err error) {
	if l.readOnly, err = l.refusesWrites(); code(err) != "" && !l.broken() {
		return nil // a server that only speaks the protocol may not understand the question
	}
	return err
}

// within calls a method of the session with a time limit.
func (l *link) within(limit time.Duration, call func() error) error {
	if err := l.socket.SetDeadline(time.Now().Add(limit)); err != nil {
		return err
	}
	if err := call(); err != nil {
		return err
	}
	return l.socket.SetDeadline(time.Time{})
}

// hasNews reports whether the server has sent something to an idle link, or has closed it.
func (l *link) hasNews() bool {
	raw, err := l.socket.SyscallConn()
	if err != nil {
		return true
	}
	var peeked error
	err = raw.Control(func(fd uintptr) { _, _, peeked = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK) })
	return err != nil || !errors.Is(peeked, syscall.EAGAIN)
}

// interrupt ends the statement in progress, and returns when done is closed or the link is.
func (l *link) interrupt(done <-chan struct{}) {
	canceling, stop := context.WithTimeout(context.Background(), grace)
	defer stop()
	// The request is repeated: it may fail, and servers ignore it if it overtakes its statement.
	for again := (retry.Backoff{First: 50 * time.Millisecond, Most: grace}); canceling.Err() == nil; {
		_ = l.cancel(canceling)
		select {
		case <-done:
			return
		case <-canceling.Done():
		case <-time.After(again.Next()):
		}
	}
	terminating, stop := context.WithTimeout(context.Background(), grace)
	defer stop()
	_ = l.terminate(terminating) // a server that doesn't answer ends the session when it misses the node
	_ = l.socket.Close()
}

func (l *link) close() {
	_ = l.socket.SetDeadline(time.Now().Add(grace))
	l.quit()
	_ = l.socket.Close()
}
