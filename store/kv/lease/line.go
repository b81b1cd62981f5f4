package lease

import (
	"bufio"
	"context"
	"io"
	"net"
	"sync"
	"time"
)

const (
	// Greeting is the first byte that a holder sends.
	Greeting = 'L'
	// welcome is the answer.
	welcome = "\xffleases1"
	// mostQueued is how many messages may wait for a line. One more ends the line.
	mostQueued = 1024
)

// line carries the messages between a holder and a grantor.
type line struct {
	idle   time.Duration // it ends after that long without a message
	out    chan message
	broken bool // out is closed
}

func newLine(promises time.Duration) *line {
	return &line{idle: 5 * promises, out: make(chan message, mostQueued)}
}

// send never waits. The caller holds the keeper's lock.
func (l *line) send(m message) {
	if l.broken {
		return
	}
	select {
	case l.out <- m:
	default:
		l.broken = true
		close(l.out)
	}
}

// call runs the holder's end.
func (l *line) call(ctx context.Context, conn net.Conn, take func(message)) {
	l.run(ctx, conn, take, func() bool {
		answer := make([]byte, len(welcome))
		_, err := conn.Write([]byte{Greeting})
		if err == nil {
			_, err = io.ReadFull(conn, answer)
		}
		return err == nil && string(answer) == welcome
	})
}

// answer runs the grantor's end.
func (l *line) answer(ctx context.Context, conn net.Conn, take func(message)) {
	l.run(ctx, conn, take, func() bool {
		_, err := io.WriteString(conn, welcome)
		return err == nil
	})
}

// run uses a connection until it fails or ctx ends, and closes it.
func (l *line) run(ctx context.Context, conn net.Conn, take func(message), greet func() bool) {
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	work.Go(func() {
		<-ctx.Done()
		_ = conn.Close() // ends the reads and writes
	})
	if conn.SetDeadline(time.Now().Add(l.idle)) != nil || !greet() {
		return
	}
	work.Go(func() {
		defer cancel()
		l.write(ctx, bufio.NewWriter(conn))
	})
	for from := bufio.NewReader(conn); conn.SetDeadline(time.Now().Add(l.idle)) == nil; {
		m, err := readMessage(from)
		if err != nil {
			return
		}
		take(m)
	}
}

func (l *line) write(ctx context.Context, to *bufio.Writer) {
	for {
		select {
		case m, more := <-l.out:
			if !more {
				return
			}
			if _, err := to.Write(m.encode()); err != nil || len(l.out) == 0 && to.Flush() != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}
