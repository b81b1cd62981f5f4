package web

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestLeavingWaitsForThoseWhoKeepAsking(t *testing.T) {
	const patience = 20 * time.Second
	for name, c := range map[string]struct {
		every time.Duration
		stops bool // asking when the node leaves
		asks  int  // before that
		want  time.Duration
	}{
		"nobody":                         {},
		"a script that asked once":       {every: time.Second, asks: 1, stops: true},
		"a load balancer":                {every: 2 * time.Second, asks: 5, want: 6*time.Second + reactionTime},
		"one that stops asking as well":  {every: 2 * time.Second, asks: 5, stops: true, want: 5 * time.Second},
		"one that would notice too late": {every: 7 * time.Second, asks: 5},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newProbes()
				for n := range c.asks {
					if n > 0 {
						time.Sleep(c.every)
					}
					if p.asked("10.0.0.9:1234") {
						t.Error("the node isn't leaving yet")
					}
				}
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				if !c.stops && c.asks > 0 {
					go func() {
						for {
							select {
							case <-time.After(c.every):
								p.asked("10.0.0.9:1234")
							case <-ctx.Done():
								return
							}
						}
					}()
				}
				began := time.Now()
				p.leave(ctx)
				if took := time.Since(began); took != c.want {
					t.Errorf("it took %s, want %s", took, c.want)
				}
			})
		})
	}
}

func TestManyAddressesDontFillTheMemory(t *testing.T) {
	p := newProbes()
	for n := range 10 * mostProbers {
		p.asked(time.Duration(n).String())
	}
	if len(p.by) > mostProbers {
		t.Errorf("%d addresses are remembered", len(p.by))
	}
}
