package volume

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

func TestFlushLastsWhileItMakesProgress(t *testing.T) {
	for _, c := range []struct {
		statements int
		each       time.Duration
		want       error
		beats      bool // never during a transaction
	}{{10, StoreWithin/2 + time.Millisecond, nil, false}, {1, 2 * StoreWithin, context.DeadlineExceeded, true}} {
		synctest.Test(t, func(t *testing.T) {
			leader := func(ctx context.Context, st capability.Statement) (r capability.Result, _ error) {
				if strings.HasPrefix(st.Text, "INSERT") {
					retry.Pause(ctx, c.each)
				}
				return r, nil
			}
			v, err := Open(t.Context(), Config{Read: leader, Write: leader, Writer: 1, Explain: t.Logf})
			if err != nil {
				t.Fatal(err)
			}
			for n := range c.statements*rowsAtOnce - 1 { // one row names the batch
				v.unstored.names[name{text: strconv.Itoa(n)}] = 0
			}
			v.changed++
			v.wake <- struct{}{}
			beats := 0
			count := func(context.Context, capability.Statement) (r capability.Result, _ error) { beats++; return r, nil }
			go func() { _ = v.Run(t.Context()) }()
			if err := v.Flush(t.Context(), count); !errors.Is(err, c.want) || beats > 0 != c.beats {
				t.Errorf("%+v: got %v after %d heartbeats", c, err, beats)
			}
		})
	}
}
