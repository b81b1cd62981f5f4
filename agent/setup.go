package agent

import (
	"context"
	"fmt"

	"github.com/wasmatrix/wasmatrix/fact"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

// planSetUp lets a step with unless-exists be skipped, unless its last run was left unfinished. The
// caller must pass the guest's end to finish before it closes the mount. `exec` can finish a step,
// too.
func (m *mount) planSetUp(ctx context.Context, p *wasm.Process, restarted bool) (finish func(end) end, _ error) {
	spec, asItIs := m.of.rec.Load().GetSpec(), func(e end) end { return e }
	if m.Volume == nil {
		return asItIs, nil
	}
	step, file := fact.StepName(spec), spec.GetUnlessExists()
	setUps := volume.SetUps{Run: tables(m.own, settingUp), Writer: m.disk.writer, Catalog: m.catalog, Path: m.Path}
	if !restarted {
		if err := m.meetSetUps(ctx, setUps); err != nil {
			return nil, fmt.Errorf("look for unfinished release steps: %w", err)
		}
	}
	if file == "" && (!spec.GetExec() || fact.RunsBeside(spec)) {
		return asItIs, nil
	}
	unfinished, err := setUps.IsUnfinished(ctx, step, file)
	begin := func(ctx context.Context) error {
		unfinished = true
		return setUps.Begin(ctx, step, file, spec.GetUpdateId())
	}
	switch {
	case err != nil, restarted:
	case file == "" && unfinished:
		err = setUps.Resume(ctx, step)
	case unfinished:
		m.Explain("the step runs even if %s exists, because its last run did not succeed", file)
		err = begin(ctx)
	case file != "":
		p.UnlessExists, p.BeginSetUp = file, begin
	}
	if err != nil {
		return nil, fmt.Errorf("look for an unfinished run of %s: %w", spec.GetName(), err)
	}
	return func(e end) end {
		if !unfinished {
			return e
		}
		return m.endSetUp(ctx, setUps, step, e)
	}, nil
}

// meetSetUps records what a step that has lost its host has left, before this guest can change it.
// A process that starts although a step of its own release has failed makes that step's file count.
func (m *mount) meetSetUps(ctx context.Context, setUps volume.SetUps) error {
	if spec := m.of.rec.Load().GetSpec(); fact.Lasts(spec) {
		if err := setUps.Keep(ctx, func(_, releaseID string) bool { return releaseID == spec.GetUpdateId() }); err != nil {
			return err
		}
	}
	if !m.opens {
		return nil
	}
	return setUps.Settle(ctx)
}

func (m *mount) endSetUp(ctx context.Context, setUps volume.SetUps, step string, e end) end {
	err := m.flush()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), volume.StoreWithin) // ctx may end with the guest
	defer cancel()
	if e.failed() {
		if err == nil {
			_ = setUps.Settle(ctx) // the next guest on the volume tries again
		}
		return e
	}
	if err == nil {
		err = setUps.Finish(ctx, step)
	}
	if err != nil {
		e.exited, e.why = false, clip(fmt.Sprintf("record that the set-up has succeeded: %s", err))
	}
	return e
}
