package spin

import (
	"context"
	"fmt"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// CronHandler returns the function that Spin's cron trigger calls, or nil. It takes a record
// with the time, and may return a variant with a message.
func CronHandler(p *component.Plan) *abi.Lifted {
	f := p.Export("", "handle-cron-event")
	if f == nil || len(f.Type.Params) != 1 || f.Type.Result == nil || f.Type.Result.Kind != abi.Result {
		return nil
	}
	wraps := func(t *abi.Type, outer, inner abi.Kind) bool {
		return t != nil && t.Kind == outer && len(t.Fields) == 1 && t.Fields[0].Type != nil && t.Fields[0].Type.Kind == inner
	}
	if !wraps(f.Type.Params[0].Type, abi.Record, abi.U64) || !wraps(f.Type.Result.Fields[abi.Failed].Type, abi.Variant, abi.String) {
		return nil
	}
	return f
}

// RunCron calls a [CronHandler] with the current time. If that returns an error, the error goes to
// the guest's stderr, and the exit code is 1.
func RunCron(ctx context.Context, guest *abi.Guest, handler *abi.Lifted) (code int32, err error) {
	err = guest.Call(ctx, handler, func(args abi.Slot) {
		args.Field(0).Field(0).SetUint(uint64(time.Now().Unix()))
	}, func(result abi.Value) {
		which, failure := result.Case()
		if which == abi.OK {
			return
		}
		code = 1
		if stderr := guest.World.(*world.Guest).Stderr; stderr != nil {
			_, message := failure.Case()
			_, _ = fmt.Fprintln(stderr, message.Text(world.MaxText)) // the exit code reports the failure anyway
		}
	})
	return code, err
}
