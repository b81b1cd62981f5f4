package agent

import (
	"context"
	"fmt"

	"github.com/wasmatrix/wasmatrix/fact"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

// planSetUp lets a step with unless-exists be skipped, unless its last run was left unfinished. The
// caller must pass the guest's end to finish before it closes the disk. `exec` can finish a step,
// too.
func (d *disk) planSetUp(ctx context.Context, p *wasm.Process, restarted bool) (finish func(end) end, _ error) {
	spec := d.of.rec.Load().GetSpec()
	step, file, run := fact.StepName(spec), spec.GetUnlessExists(), d.tables(settingUp)
	if d.volume == nil || file == "" && !spec.GetExec() {
		return func(e end) end { return e }, nil
	}
	unfinished, err := volume.IsUnfinished(ctx, run, step, file)
	switch {
	case err != nil:
		return nil, fmt.Errorf("look for an unfinished run of %s: %w", step, err)
	case file == "", restarted:
	case unfinished:
		d.Explain("the step runs even if %s exists, because its last run did not succeed", file)
	default:
		p.UnlessExists, p.BeginSetUp = file, func(ctx context.Context) error {
			unfinished = true
			return d.writer.BeginSetUp(ctx, run, step, file)
		}
	}
	return func(e end) end {
		if !unfinished || e.failed() {
			return e
		}
		err := d.flush()
		if err == nil {
			ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), volume.StoreWithin) // ctx may end with the guest
			defer cancel()
			err = d.writer.FinishSetUp(ending, run, step)
		}
		if err != nil {
			e.exited, e.why = false, clip(fmt.Sprintf("record that the set-up has succeeded: %s", err))
		}
		return e
	}, nil
}
