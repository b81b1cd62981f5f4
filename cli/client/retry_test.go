package client

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc"
)

var errBroken = rpc.Errorf(rpc.CommunicationFailure, "broken")

func TestFollowOutlivesManyShortOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opened := 0
		c := &Client{Timeout: 10 * time.Second}
		err := c.Follow(t.Context(), func(context.Context) (bool, error) {
			time.Sleep(time.Second)
			if opened++; opened == 100 {
				return true, nil
			}
			return opened%5 == 0, errBroken
		})
		if err != nil || opened != 100 {
			t.Errorf("ended after %d streams: %v", opened, err)
		}
	})
}

func TestFollowGivesUpAfterTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		c := &Client{Timeout: 10 * time.Second}
		err := c.Follow(t.Context(), func(context.Context) (bool, error) { return false, errBroken })
		if took := time.Since(began); !errors.Is(err, errBroken) || took < 10*time.Second || took > 11*time.Second {
			t.Errorf("gave up after %s: %v", took, err)
		}
	})
}

func TestFollowTreatsALongSilentStreamAsWorking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opened := 0
		c := &Client{Timeout: 10 * time.Second}
		err := c.Follow(t.Context(), func(context.Context) (bool, error) {
			if opened++; opened == 20 {
				return false, nil
			}
			time.Sleep(time.Hour)
			return false, errBroken
		})
		if err != nil {
			t.Errorf("ended after %d streams: %v", opened, err)
		}
	})
}

func TestFollowReturnsErrorsThatARetryCannotFix(t *testing.T) {
	gone := rpc.Errorf(rpc.InstanceNotFound, "gone")
	c := &Client{Timeout: time.Minute}
	if err := c.Follow(t.Context(), func(context.Context) (bool, error) { return false, gone }); !errors.Is(err, gone) {
		t.Errorf("got %v", err)
	}
}
