package objects

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAQueryWithoutAnEndResetsItsObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &Guest{object: &object{host: NewHost("n", nil, nil, nil)}}
		g.ctx, g.cancel = context.WithCancelCause(t.Context())
		g.object.guest = g
		g.LimitQuery().Stop()
		time.Sleep(queryTime / 2)
		began := time.Now()
		g.LimitQuery()
		if <-g.ctx.Done(); time.Since(began) != queryTime || failureOf(context.Cause(g.ctx)) != Reset {
			t.Errorf("after %s: %v", time.Since(began), context.Cause(g.ctx))
		}
	})
}
