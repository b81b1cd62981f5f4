package raftlink

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Raft stops reading the responses of a pipeline after the first failure, but may still send
// requests. Its own pipeline blocks the second such request until the first response is read, which
// is forever. The follower then gets only heartbeats, and Raft's shutdown never ends.

// mostUnread is how many responses may wait for Raft. One more closes the pipeline.
const mostUnread = 128

// pipeline is a pipeline whose requests never wait for Raft to read a response.
type pipeline struct {
	raft.AppendPipeline

	responses chan raft.AppendFuture
	done      chan struct{}
	end       sync.Once
	work      sync.WaitGroup
}

// AppendEntriesPipeline implements [raft.Transport].
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	p := &pipeline{AppendPipeline: inner, responses: make(chan raft.AppendFuture, mostUnread+1), done: make(chan struct{})}
	p.work.Go(p.collect)
	return p, nil
}

func (p *pipeline) collect() {
	for {
		select {
		case response := <-p.AppendPipeline.Consumer():
			if len(p.responses) == mostUnread {
				_ = p.AppendPipeline.Close() // the next request fails, and Raft goes on without the pipeline
				return
			}
			p.responses <- response
		case <-p.done:
			return
		}
	}
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// Close ends the responses with a failure. If the sender has come across a damaged entry, its
// goroutine ends without telling Raft's reader, and the shutdown would wait for that reader.
func (p *pipeline) Close() error {
	p.end.Do(func() {
		close(p.done)
		p.work.Wait()
		p.responses <- unanswered{}
	})
	return p.AppendPipeline.Close()
}

// unanswered is a request that has failed.
type unanswered struct{}

func (unanswered) Error() error                          { return raft.ErrPipelineShutdown }
func (unanswered) Start() time.Time                      { return time.Now() }
func (unanswered) Request() *raft.AppendEntriesRequest   { return &raft.AppendEntriesRequest{} }
func (unanswered) Response() *raft.AppendEntriesResponse { return &raft.AppendEntriesResponse{} }
