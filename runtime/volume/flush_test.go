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
	for perStatement, want := range map[time.Duration]error{StoreWithin / 2: nil, 2 * StoreWithin: context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			leader := func(ctx context.Context, st capability.Statement) (r capability.Result, _ error) {
				if strings.HasPrefix(st.Text, "INSERT") {
					retry.Pause(ctx, perStatement)
				}
				return r, nil
			}
			v, err := Open(t.Context(), Config{Read: leader, Write: leader, Writer: 1, Explain: t.Logf})
			if err != nil {
				t.Fatal(err)
			}
			for n := range 10 * rowsAtOnce {
				v.unstored.names[name{text: strconv.Itoa(n)}] = 0
			}
			v.changed++
			v.wake <- struct{}{}
			beats := 0
			count := func(context.Context, capability.Statement) (r capability.Result, _ error) { beats++; return r, nil }
			go func() { _ = v.Run(t.Context()) }()
			if err := v.Flush(t.Context(), count); !errors.Is(err, want) || beats == 0 {
				t.Errorf("with %s for a statement, got %v after %d heartbeats, want %v", perStatement, err, beats, want)
			}
		})
	}
}
