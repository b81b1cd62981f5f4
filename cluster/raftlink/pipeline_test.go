package raftlink

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// mute is a stream layer whose peers take all requests, and answer none.
type mute struct{ closed chan struct{} }

func (s mute) Accept() (net.Conn, error) { <-s.closed; return nil, net.ErrClosed }
func (s mute) Close() error              { close(s.closed); return nil }
func (mute) Addr() net.Addr              { return &net.TCPAddr{} }

func (mute) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, theirs) }()
	return ours, nil
}

// A leader that stopped in order never finished: a request to a follower had failed, Raft had
// stopped reading responses, and it sent two more requests.
func TestPipelineDoesNotWaitForItsResponsesToBeRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := mutePipeline(t)
		var err error
		for sent := 0; err == nil; sent++ {
			if sent > 2*mostUnread {
				t.Fatalf("the pipeline is open with %d unread responses", sent)
			}
			_, err = p.AppendEntries(&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
		}
		if !errors.Is(err, raft.ErrPipelineShutdown) && !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("the last request failed with %v", err)
		}
	})
}

// A leader that read a damaged entry for a pipeline never got a new copy. Its Raft couldn't shut
// down, because the reader of that pipeline still waited.
func TestClosedPipelineEndsItsReader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := mutePipeline(t)
		if err := p.Close(); err != nil {
			t.Fatal(err)
		}
		if last := <-p.Consumer(); last.Response().Success || last.Response().Term > last.Request().Term {
			t.Errorf("the last response is %+v, want a failure in the same term", last.Response())
		}
	})
}

func mutePipeline(t *testing.T) raft.AppendPipeline {
	t.Helper()
	transport := NewTransport(&raft.NetworkTransportConfig{
		Stream: mute{make(chan struct{})}, Timeout: time.Second, Logger: hclog.NewNullLogger(),
	}, Member{})
	t.Cleanup(func() { _ = transport.Close() })
	p, err := transport.AppendEntriesPipeline("follower", "anywhere")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}
