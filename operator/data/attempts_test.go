package data

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestAttemptOfARestoreWaitsForEarlierWritesAndRefusesLateOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		present, done := uint64(1), make(chan string, 3)
		a := &attempts{inFlight: map[chan struct{}]*pb.RestoreFence{}, check: func(_ context.Context, f *pb.RestoreFence) error {
			if f.GetTerm() != present {
				return errors.New("ended")
			}
			return nil
		}}
		write := func(attempt uint64, patience, takes time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			header, _ := metadata.FromOutgoingContext(restorer.WithFence(ctx, &pb.RestoreFence{App: "a", RestoreId: "r", Term: attempt}))
			done <- fmt.Sprint(attempt, a.serve(metadata.NewIncomingContext(ctx, header), "LoadDatabase", func(ctx context.Context) error {
				time.Sleep(takes)
				return ctx.Err()
			}))
		}
		go write(1, time.Second, time.Minute)
		synctest.Wait()
		present = 2
		write(2, time.Hour, time.Second)
		write(1, time.Hour, 0)
		if got, want := []string{<-done, <-done, <-done}, []string{"1 <nil>", "2 <nil>", "1 ended"}; !slices.Equal(got, want) {
			t.Errorf("the calls end as %q, want %q", got, want)
		}
	})
}

// The handlers of an attempt make these calls, so waiting for that attempt would never end.
func TestCallsOfHandlersWaitForNoAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &attempts{inFlight: map[chan struct{}]*pb.RestoreFence{}, check: new(fakeNode).CheckRestoreFence}
		_, leave := a.enter(&pb.RestoreFence{App: "a", RestoreId: "r", Term: 1})
		defer leave()
		fence := &pb.RestoreFence{App: "a", RestoreId: "r", Term: presentAttempt}
		header, _ := metadata.FromOutgoingContext(restorer.WithFence(t.Context(), fence))
		for method, waits := range map[string]bool{"CheckRestoreFence": false, "OpenDatabases": false, "LoadDatabase": true} {
			ctx, cancel := context.WithTimeout(metadata.NewIncomingContext(t.Context(), header), time.Minute)
			err := a.serve(ctx, method, func(context.Context) error { return nil })
			cancel()
			if (err != nil) != waits {
				t.Errorf("%s: %v", method, err)
			}
		}
	})
}
