package agent

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// claimPatience limits one attempt to tell most voters that a run is about to start.
	claimPatience = 5 * time.Second
	// claimAgain is the pause before the next attempt.
	claimAgain = 500 * time.Millisecond
	// nextRunMargin is how long before the next run a run without contact ends, since the clock of
	// another host may be ahead.
	nextRunMargin = 5 * time.Second
)

// claim waits until no move delays the run that is due, and the voters have decided whether this
// instance may start it. That run stands for all times up to at. Runs that may happen twice need no
// decision. claim reports false if the instance must end. Otherwise, the caller must end the turn.
func (s *schedule) claim() (at time.Time, decision *pb.ClaimRunResponse, ok bool) {
	for told := false; s.agent.contact.awaitFresh(s.instance); {
		if s.turn.begin() {
			at = s.now()
			if !fact.StopsOnPartition(s.rec.Load().GetSpec()) {
				return at, nil, true
			}
			decision, err := s.claimOnce(at)
			if err == nil {
				return at, decision, true
			}
			s.turn.end()
			if !told && s.ctx.Err() == nil {
				s.agent.log.Info("a scheduled run waits for the voters", "instance_id", s.id, "err", err)
			}
			told = true
		}
		if !retry.Pause(s.ctx, claimAgain) {
			break
		}
	}
	return at, nil, false
}

func (s *schedule) claimOnce(at time.Time) (*pb.ClaimRunResponse, error) {
	ctx, over := s.agent.contact.during(s.instance)
	defer over()
	ctx, cancel := context.WithTimeout(ctx, claimPatience)
	defer cancel()
	s.agent.mu.Lock()
	leader := s.agent.leader
	s.agent.mu.Unlock()
	conn := s.agent.peers.Conn(leader.NodeID, leader.Addr)
	rec := s.rec.Load()
	return pb.NewScheduleServiceClient(conn).ClaimRun(ctx, &pb.ClaimRunRequest{InstanceId: s.id, Claim: &pb.Claim{
		ScheduleId: fact.ScheduleID(rec), Holder: s.holder, DueAt: rec.GetScheduledRuns().GetNextAt(), ClaimedAt: timestamppb.New(at),
	}})
}

// outlastLapses lets the current run continue through a slow election, or a restart of the only
// voter. Its claim keeps other hosts from repeating it, so ending it would only lose its work. The
// run still ends before another host can start the next one, and after suspendedFor without
// contact. The caller must call the returned function before the run's context is released.
func (s *schedule) outlastLapses(ctx context.Context) (stop func()) {
	left := fact.MaxRun
	if next := s.rec.Load().GetScheduledRuns().GetNextAt(); next != nil {
		left = next.AsTime().Sub(s.now()) - nextRunMargin
	}
	ctx, cancel := context.WithTimeout(ctx, left)
	lapsed, needContact := s.agent.contact.suspendOnLapse(s.instance)
	var watching sync.WaitGroup
	watching.Go(func() {
		defer needContact()
		for {
			select {
			case <-lapsed:
				if !s.regainContact(ctx) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// regainContact reports whether the leader clears the current run within suspendedFor.
func (s *schedule) regainContact(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, suspendedFor)
	defer cancel()
	for ctx.Err() == nil && s.agent.contact.awaitWithin(ctx, s.instance) {
		if s.agent.contact.resume(ctx, s.instance) {
			return true
		}
	}
	return false
}
