package objects

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/clock/clocktest"
)

func TestAlarmRingsUntilItsGuestDeletesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := Errorf(Reset, "failed")
		outcomes := []error{failed, failed, errNewCode, errNoProgram, nil}
		began, all, rings := time.Now(), &alarms{}, make(chan string, 9)
		all.ring = func(database string, retries int) (err error) {
			rings <- fmt.Sprint(time.Since(began), " ", retries)
			if err, outcomes = outcomes[0], outcomes[1:]; err == nil {
				all.set(database, 0)
			}
			return err
		}
		all.set("a.class-1", began.Add(time.Second).UnixMilli())
		all.set("a.class-1", began.Add(time.Hour).UnixMilli())
		all.set("a.class-2", began.Add(time.Second).UnixMilli())
		all.set("a.class-2", 0)
		time.AfterFunc(2*time.Hour, func() { all.resume("a.class-") })
		for _, want := range []string{"1h0m0s 0", "1h0m2s 1", "1h0m6s 2", "1h0m8s 2", "2h0m0s 2"} {
			if got := <-rings; got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		if synctest.Wait(); len(all.all) > 0 {
			t.Error("an alarm is left")
		}
	})
}

func TestSlowAlarmsHoldUpNoOtherClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rings, over := make(chan string, 1000), make(chan struct{})
		all := &alarms{ring: func(database string, _ int) error {
			rings <- database
			<-over
			return errMoved
		}}
		for n := range 100 {
			all.set(fmt.Sprint("slow.class-", n), 1)
		}
		synctest.Wait()
		all.set("other.class-1", 1)
		if synctest.Wait(); len(rings) != startingAlarms+1 {
			t.Errorf("%d alarms have begun at once", len(rings))
		}
		for range 101 {
			<-rings
		}
		close(over)
		all.clear()
	})
}

func TestAlarmWaitsUntilMostClocksSayThatItIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, all, rung := time.Now(), &alarms{clock: clocktest.Ahead(time.Minute)}, make(chan time.Duration, 1)
		all.ring = func(database string, _ int) error {
			rung <- time.Since(began)
			all.set(database, 0)
			return nil
		}
		all.set("a.class-1", began.UnixMilli())
		if after := <-rung; after != time.Minute {
			t.Errorf("it has rung after %s", after)
		}
	})
}
