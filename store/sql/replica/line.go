package replica

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// lineQueue is how many messages may wait for a line. Further ones are dropped.
	lineQueue = 1024
	// lineIdle is how long a line stays open without a message. So one that delivers nothing is
	// replaced.
	lineIdle = 10 * time.Second
	// maxLineMessage is more than an entry of a loan takes, with the result of its call.
	maxLineMessage = 2 * entryBlocks * record
)

// line carries the messages about leases or loans between a follower and the leader. They may get
// lost, but never overtake each other.
type line struct {
	out chan *pb.LeaseMessage
}

func newLine() *line { return &line{out: make(chan *pb.LeaseMessage, lineQueue)} }

// send never waits.
func (l *line) send(m *pb.LeaseMessage) { l.offer(m) }

// offer is like send, and reports whether the queue had room.
func (l *line) offer(m *pb.LeaseMessage) bool {
	select {
	case l.out <- m:
		return true
	default:
		return false
	}
}

// run uses a connection until it fails or ctx ends, and closes it. It passes each message to take.
func (l *line) run(ctx context.Context, conn net.Conn, take func(*pb.LeaseMessage)) {
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	work.Go(func() {
		<-ctx.Done()
		_ = conn.Close() // ends the reads and writes
	})
	work.Go(func() {
		defer cancel()
		l.write(ctx, bufio.NewWriter(conn))
	})
	for from := bufio.NewReader(conn); conn.SetReadDeadline(time.Now().Add(lineIdle)) == nil; {
		m := &pb.LeaseMessage{}
		if (protodelim.UnmarshalOptions{MaxSize: maxLineMessage}).UnmarshalFrom(from, m) != nil {
			return
		}
		take(m)
	}
}

func (l *line) write(ctx context.Context, to *bufio.Writer) {
	for {
		select {
		case m := <-l.out:
			if _, err := protodelim.MarshalTo(to, m); err != nil || len(l.out) == 0 && to.Flush() != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

func (k key) message(kind pb.LeaseMessage_Kind, number uint64) *pb.LeaseMessage {
	return &pb.LeaseMessage{Kind: kind, Number: number, ProviderId: k.provider, Name: k.name}
}
