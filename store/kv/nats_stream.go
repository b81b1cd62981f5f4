package kv

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// open returns the stream and creates it if it doesn't exist.
func (e *natsEngine) open(ctx context.Context) (jetstream.Stream, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.stream != nil {
		return e.stream, nil
	}
	if !e.conn.IsConnected() {
		return nil, nats.ErrDisconnected
	}
	name := "KV_" + e.bucket
	s, err := e.js.Stream(ctx, name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		s, err = e.create(ctx, name)
	}
	if err != nil {
		return nil, err
	}
	e.stream, e.ttl = s, s.CachedInfo().Config.AllowMsgTTL
	return s, nil
}

// create creates the stream like JetStream's KV does, except that only the leader answers reads: a
// follower may not have the latest write.
func (e *natsEngine) create(ctx context.Context, name string) (jetstream.Stream, error) {
	c := jetstream.StreamConfig{
		Name: name, Description: "keys of a wasmatrix provider", Subjects: []string{"$KV." + e.bucket + ".>"},
		MaxMsgsPerSubject: 1, Discard: jetstream.DiscardNew, AllowRollup: true, Storage: jetstream.FileStorage,
		Replicas: max(e.replicas, 1), AllowMsgTTL: true,
	}
	s, err := e.js.CreateStream(ctx, c)
	if apiErr, ok := errors.AsType[*jetstream.APIError](err); ok && apiErr.ErrorCode != jetstream.JSErrCodeStreamNameInUse {
		c.AllowMsgTTL = false // a server before 2.11
		s, err = e.js.CreateStream(ctx, c)
	}
	if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) { // another node created it first
		return e.js.Stream(ctx, name)
	}
	return s, err
}

// forget makes the next call look for the stream again if err says that it is gone. It returns err.
func (e *natsEngine) forget(err error) error {
	if errors.Is(err, jetstream.ErrStreamNotFound) || errors.Is(err, jetstream.ErrNoStreamResponse) {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.stream = nil
	}
	return err
}

// Check implements [Engine]. It writes a message, and changes the number of replicas if the
// provider's backend has another one.
func (e *natsEngine) Check(ctx context.Context) error {
	s, err := e.open(ctx)
	if err != nil {
		return err
	}
	info, err := s.Info(ctx)
	if err != nil {
		return e.forget(err)
	}
	if c := info.Config; e.replicas != 0 && e.replicas != c.Replicas {
		c.Replicas = e.replicas
		if _, err := e.js.UpdateStream(ctx, c); err != nil {
			return fmt.Errorf("keep the keys on %d servers instead of %d: %w", e.replicas, info.Config.Replicas, err)
		}
	}
	_, err = e.publish(ctx, nats.NewMsg("$KV."+e.bucket+".check"), nil, natsMarkerTTL)
	return err
}
