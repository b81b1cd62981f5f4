package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// single returns an instance that must never run twice.
func single(ctx context.Context) *instance {
	return newInstance(ctx, &pb.Instance{
		InstanceId: uuid.NewString(), Generation: 1, Spec: &pb.InstanceSpec{OnPartition: pb.OnPartition_ON_PARTITION_STOP},
	}, nil, nil)
}

// runs reports whether a run is still going after all expired timers have fired.
func runs(ctx context.Context) bool {
	synctest.Wait()
	return ctx.Err() == nil
}

func TestRunEndsWhenContactExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, i := newContact(), single(t.Context())
		defer c.expiry.Stop()
		c.granted(time.Now().Add(-time.Second), 4*time.Second, nil) // the answer took a second
		if !c.await(i) {
			t.Fatal("await = false despite contact")
		}
		ctx, over := c.during(i)
		defer over()
		time.Sleep(2900 * time.Millisecond)
		if !runs(ctx) {
			t.Fatal("the run ended before contact expired")
		}
		time.Sleep(200 * time.Millisecond)
		if runs(ctx) || !errors.Is(context.Cause(ctx), errNoContact) {
			t.Fatalf("contact has expired, but the run's context has the cause %v", context.Cause(ctx))
		}
	})
}

func TestRenewedContactKeepsTheRunGoing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, i := newContact(), single(t.Context())
		defer c.expiry.Stop()
		c.granted(time.Now(), 4*time.Second, nil)
		ctx, over := c.during(i)
		defer over()
		for range 10 {
			time.Sleep(3 * time.Second)
			c.granted(time.Now(), 4*time.Second, nil)
			c.granted(time.Now().Add(-time.Minute), 4*time.Second, nil) // an answer that comes late takes nothing back
		}
		if !runs(ctx) {
			t.Fatal("the run ended despite renewed contact")
		}
	})
}

func TestRunAfterLostContactNeedsClearance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, i := newContact(), single(t.Context())
		defer c.expiry.Stop()
		c.granted(time.Now(), time.Second, nil)
		_, over := c.during(i)
		time.Sleep(2 * time.Second)
		over()

		may := make(chan bool, 1)
		go func() { may <- c.await(i) }()
		synctest.Wait()
		if waiting, _ := c.wants(); waiting[i.id] != 1 {
			t.Fatalf("%v waits", waiting)
		}
		asked := time.Now()
		time.Sleep(time.Millisecond)
		if err := c.hold(t.Context(), i); err != nil { // a move begins before the answer comes
			t.Fatal(err)
		}
		for _, cleared := range [][]string{nil, {i.id}} {
			c.granted(asked, 4*time.Second, cleared)
			synctest.Wait()
			select {
			case <-may:
				t.Fatalf("the instance runs, although the leader cleared %v before the move", cleared)
			default:
			}
		}
		c.granted(time.Now(), 4*time.Second, []string{i.id})
		if !<-may {
			t.Fatal("the instance was cleared but doesn't run")
		}
		ctx, over := c.during(i)
		defer over()
		if !runs(ctx) {
			t.Fatal("the instance was cleared but its run ended")
		}
	})
}

func TestHoldEndsTheRunAndBlocksTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, i := newContact(), single(t.Context())
		defer c.expiry.Stop()
		c.granted(time.Now(), time.Minute, nil)
		ctx, over := c.during(i)
		go func() {
			<-ctx.Done()
			time.Sleep(time.Second) // the guest takes its time
			over()
		}()
		began := time.Now()
		if err := c.hold(t.Context(), i); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != time.Second || !errors.Is(context.Cause(ctx), errHeld) {
			t.Fatalf("held after %s, by %v", took, context.Cause(ctx))
		}
		stop, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		i.ctx = stop
		if c.await(i) {
			t.Fatal("it runs again without the leader's word")
		}
		late, over2 := c.during(i) // as if it had been awaited just before the hold
		defer over2()
		if runs(late) {
			t.Fatal("a run that began just before the hold was not ended")
		}
	})
}

// Seed 240080164 of the simulation: an instance moved away and back while an answer was on its way.
// The answer said that it runs elsewhere, and stopped it.
func TestAnswerIsOnlyAboutInstancesThatWaitedBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, i := newContact(), single(t.Context())
		defer c.expiry.Stop()
		stop, cancel := context.WithCancel(t.Context())
		i.ctx = stop
		sent := time.Now()
		time.Sleep(time.Second)
		ended := make(chan bool)
		go func() { ended <- c.await(i) }()
		synctest.Wait()
		if c.waited(i.id, sent) || !c.waited(i.id, time.Now()) {
			t.Error("an answer to an earlier request counts, or a new one doesn't")
		}
		cancel()
		<-ended
	})
}

// The instance waits for its backoff when contact is lost. The node has contact again before the
// next run.
func TestIdleInstanceNeedsClearanceAfterLostContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, i := newContact(), single(t.Context())
		defer c.expiry.Stop()
		c.granted(time.Now(), time.Second, nil)
		time.Sleep(2 * time.Second)
		c.granted(time.Now(), time.Minute, nil)
		late := single(t.Context())
		c.ordered(late)
		if !c.await(late) {
			t.Fatal("an instance that was ordered later doesn't run")
		}
		may := make(chan bool, 1)
		go func() { may <- c.await(i) }()
		synctest.Wait()
		select {
		case <-may:
			t.Fatal("the instance runs, although the leader may have started it elsewhere")
		default:
		}
		c.granted(time.Now(), time.Minute, []string{i.id})
		if !<-may {
			t.Fatal("the instance was cleared but doesn't run")
		}
	})
}

// The next grant arrives before the expiry timer fires, as in a process that was frozen.
func TestLateGrantDoesNotReviveExpiredContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, i := newContact(), single(t.Context())
		c.granted(time.Now(), 4*time.Second, nil)
		c.expiry.Stop()
		ctx, over := c.during(i)
		defer over()
		time.Sleep(time.Minute)
		c.granted(time.Now(), 4*time.Second, nil)
		defer c.expiry.Stop()
		if runs(ctx) {
			t.Fatal("the run continues, although the leader may have started the instance elsewhere")
		}
	})
}

// The renewer may look between the clearance of an instance and its run, and find that nothing
// needs contact.
func TestNewRunWakesTheContactRenewer(t *testing.T) {
	c, i := newContact(), single(t.Context())
	defer c.expiry.Stop()
	c.granted(time.Now(), time.Minute, nil)
	if !c.await(i) {
		t.Fatal("it waits")
	}
	select {
	case <-c.wake:
	default:
	}
	_, over := c.during(i)
	defer over()
	select {
	case <-c.wake:
	default:
		t.Fatal("the renewer was not woken up")
	}
	if _, wants := c.wants(); !wants {
		t.Fatal("the instance runs, but nothing needs contact")
	}
}

func TestOtherInstancesNeedNoContact(t *testing.T) {
	c := newContact()
	i := newInstance(t.Context(), &pb.Instance{InstanceId: uuid.NewString(),
		Spec: &pb.InstanceSpec{OnPartition: pb.OnPartition_ON_PARTITION_KEEP}}, nil, nil)
	if !c.await(i) {
		t.Fatal("it waits")
	}
	if ctx, _ := c.during(i); ctx != i.ctx {
		t.Fatal("its run depends on contact")
	}
	if _, wants := c.wants(); wants {
		t.Fatal("the leader is asked for it")
	}
}

func TestCommandTakesAVolumeOnlyWithContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, i := newContact(), single(t.Context())
		defer c.expiry.Stop()
		spec := i.rec.Load().GetSpec()
		spec.Exec, spec.Volume = true, "/"
		calls, result := make(chan string, 8), make(chan error)
		take := func() {
			err := c.take(i.ctx, i, func(ctx context.Context) error {
				calls <- "open"
				select {
				case err := <-result:
					return err
				case <-ctx.Done():
					return nil // at the last moment
				}
			}, func() { calls <- "undo" })
			calls <- fmt.Sprint(err)
		}
		after := func(d time.Duration, want ...string) {
			t.Helper()
			time.Sleep(d)
			var got []string
			for synctest.Wait(); len(calls) > 0; {
				got = append(got, <-calls)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		c.granted(time.Now(), 4*time.Second, nil)
		ctx, over := c.during(i)
		defer over()
		go take()
		after(time.Minute, "open", "undo")
		c.granted(time.Now(), 4*time.Second, []string{i.id})
		result <- nil
		if after(time.Minute, "open", "<nil>"); !runs(ctx) {
			t.Fatal("a command that has its volume has ended with the contact")
		}
		c.granted(time.Now(), 4*time.Second, nil)
		go take() // after Exec
		after(time.Minute)
		i.stop(errStopped)
		after(0, errStopped.Error())
	})
}

// The timer of a frozen node is late, and the next grant may arrive before it.
func TestGateOpensOnlyAfterAClearanceWithoutANewLapse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, i := newContact(), single(t.Context())
		defer c.expiry.Stop()
		c.granted(time.Now(), 4*time.Second, nil)
		ctx, over := c.during(i)
		defer over()
		life, kill, gate := c.lasts(i)
		defer kill(nil)
		_, stop := c.suspendOnLapse(i)
		freeze := func() {
			t.Helper()
			c.expiry.Stop()
			time.Sleep(4 * time.Second)
			early := gate.IsOpen()
			c.granted(time.Now(), 4*time.Second, nil)
			if early || c.resume(ctx, i) || gate.IsOpen() || !runs(life) {
				t.Fatal("the process is not suspended")
			}
		}
		allow := func() {
			go c.await(i)
			synctest.Wait()
			c.granted(time.Now(), 4*time.Second, []string{i.id})
			synctest.Wait()
		}
		freeze()
		allow()
		freeze() // while it checks its data
		allow()
		if !c.resume(ctx, i) || !gate.IsOpen() {
			t.Fatal("the process was cleared, but its gate stays closed")
		}
		freeze()
		stop()
		if runs(life) || gate.IsOpen() {
			t.Fatal("a suspended process outlasts its stop")
		}
	})
}

func TestSuspensionHasALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := newContact(), &process{mount: &mount{disk: &disk{}}, instance: single(t.Context())}
		defer c.expiry.Stop()
		p.out = newOutput(&outputLimits{bytes: 1 << 16, rate: 1 << 16, burst: 1 << 16})
		p.asked, p.ask = context.WithCancelCause(t.Context())
		lapsed, began := make(chan struct{}, 1), time.Now()
		lapsed <- struct{}{}
		p.outlastLapses(c, lapsed)
		if _, waits := c.wants(); waits || time.Since(began) != suspendedFor || !errors.Is(context.Cause(p.asked), errNoContact) {
			t.Errorf("it ends after %s with %v, and still waits: %t", time.Since(began), context.Cause(p.asked), waits)
		}
	})
}
