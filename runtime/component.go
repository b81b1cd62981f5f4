package runtime

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/runtime/codecache"
	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/preview2"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/preview3"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/spin"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/websockets"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// command returns the function that a component exports to run as a command, or nil. Compilers for
// the newest version of WASI also export the function of an older one, which only traps.
func command(p *component.Plan) *abi.Lifted {
	return cmp.Or(spin.CronHandler(p), exported(p, "wasi:cli/run@0.3.0", "run", 0), exported(p, "wasi:cli/run@0.2.0", "run", 0),
		p.Export("", component.StartFunction))
}

// handler returns the function that a component exports to answer HTTP requests, or nil. As for
// commands, the newest version counts.
func handler(p *component.Plan) *abi.Lifted {
	if f := exported(p, "wasi:http/handler@0.3.0", "handle", 1); f != nil && f.Type.Async {
		return f
	}
	return exported(p, "wasi:http/incoming-handler@0.2.0", "handle", 2)
}

// exported returns an exported function if the host can call it. A component may export anything
// under the name of a standard function.
func exported(p *component.Plan, iface, name string, resources int) *abi.Lifted {
	f := p.Export(iface, name)
	if f == nil || len(f.Type.Params) != resources || f.Type.Result != nil && f.Type.Result.Kind != abi.Result {
		return nil
	}
	for _, param := range f.Type.Params {
		if param.Type.Kind != abi.Own {
			return nil
		}
	}
	return f
}

func isComponent(wasm []byte) bool {
	return len(wasm) >= 8 && binary.LittleEndian.Uint16(wasm[6:]) == componentLayer
}

// compileComponent validates, meters and compiles a component. See compileHere.
func (e *Engine) compileComponent(ctx context.Context, wasm []byte, anew bool) (*component.Code, error) {
	plan, err := e.link(wasm)
	if err != nil {
		return nil, err
	}
	rewriting := codecache.Rewriting{Elements: uint32(maxElements / max(1, len(plan.Instances))), Part: true}
	meterPart := func(ctx context.Context, module []byte) ([]byte, error) {
		bounded, err := meter.Bound(meter.Divide(module), rewriting.Elements)
		if err != nil {
			return nil, boundError(err)
		}
		metered, err := rewrite(ctx, bounded)
		if err != nil && !errors.Is(err, meter.ErrNeedsData) {
			return nil, invalid("a module of the component can't be metered (%v): %s", err, componentHint)
		}
		return metered, err
	}
	if anew {
		rewriting.Do = meterPart
	}
	code, err := plan.Compile(ctx, e.runtime, func(module []byte) (*codecache.Module, error) {
		return e.code.Compile(ctx, module, rewriting)
	})
	if err != nil {
		return nil, explainCompilation(err)
	}
	return code, nil
}

const componentHint = "build a component for WASI 0.2 or 0.3 that is a command or answers HTTP requests"

// componentHost returns what components can import.
var componentHost = sync.OnceValues(func() (*component.Host, error) {
	return world.NewHost(preview2.Interfaces(), preview3.Interfaces(), spin.Interfaces(), websockets.Interfaces())
})

// link links a component, or a core module that runs as one, to WASI.
func (e *Engine) link(wasm []byte) (*component.Plan, error) {
	host, err := componentHost()
	if err != nil {
		return nil, err //nolint:wrapcheck // a defect of this program, which its tests find
	}
	link := linkComponent
	if !isComponent(wasm) {
		link = e.linkModule
	}
	plan, err := link(wasm, component.Config{Host: host, Builtins: "builtins"})
	if err != nil || command(plan) != nil || handler(plan) != nil {
		return plan, err
	}
	exports, hint := cmp.Or(strings.Join(plan.Exports, ", "), "nothing"), componentHint
	if slices.ContainsFunc(plan.Exports, isOfOldSpin) {
		hint = oldSpinHint
	}
	return nil, invalid("the component does not export wasi:cli/run or a handler of wasi:http (it exports %s): %s", exports, hint)
}

func linkComponent(wasm []byte, cfg component.Config) (*component.Plan, error) {
	plan, err := component.Link(wasm, cfg)
	if missing, ok := errors.AsType[*component.MissingError](err); ok {
		if missing.Dependency != "" {
			return nil, missingError("dependency "+missing.Dependency, missing.Imports,
				"a dependency can't have dependencies, so compose it with them first, for example with `wac plug`")
		}
		hint := componentHint
		if !slices.ContainsFunc(missing.Imports, isOfHost) {
			hint = "name the component that exports it under `dependencies` in the app file or in spin.toml"
		}
		return nil, missingError("component", missing.Imports, hint)
	}
	if misfit, ok := errors.AsType[*component.MisfitError](err); ok {
		return nil, invalid("%v: build both with the same version of the interface", misfit)
	}
	if err != nil {
		return nil, invalid("the component is invalid or uses unknown features (%v): %s", err, componentHint)
	}
	return plan, nil
}

// isOfHost reports whether an import belongs to a package that hosts provide, in some version.
func isOfHost(name string) bool {
	namespace, _, _ := strings.Cut(name, ":")
	return slices.Contains([]string{"wasi", "spin", "fermyon", "wasmatrix"}, namespace)
}

// missingText lists missing imports. If an interface lacks several functions, it names only the
// interface.
func missingText(imports []string) string {
	var names []string
	for _, name := range imports {
		if len(names) == shownImports {
			return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), len(imports)-shownImports)
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// instantiateComponent instantiates the core modules of a component.
func (i *Instance) instantiateComponent(ctx context.Context, m *Module, c *component.Code, s Spec) error {
	i.guest = c.Program.NewGuest()
	i.connect(m, s)
	err := c.Instantiate(ctx, i.guest, instanceConfig, s.restored)
	if prepare := c.Export("", component.InitFunction); err == nil && prepare != nil && !s.restored {
		err = i.guest.Call(ctx, prepare, nil, nil)
	}
	return err //nolint:wrapcheck // the caller explains it
}

// connect connects a component to its host functions.
func (i *Instance) connect(m *Module, s Spec) {
	var w *world.Guest
	if i.reused == nil {
		cfg := i.worldConfig(s)
		if s.Process != nil {
			i.configureProcess(&cfg, s)
		}
		w = world.New(cfg)
	} else {
		w = i.guest.World.(*world.Guest)
		w.Reuse(i.worldConfig(s))
	}
	i.guest.World, i.guest.Yield, i.guest.Sleep = w, i.host.work.yield, w.Idle
	i.guest.Watch, i.guest.Hold = i.host.work.stack.watch, i.host.work.stack.hold
	if s.Process != nil {
		i.guest.Hold, i.guest.MoreHandles = w.HoldBuffer, world.MoreHandles
	}
	i.run = m.command
	if s.Request != nil && !m.SpeaksCGI() {
		answer := w.Answer()
		i.run, i.answer, i.host.work.pausing = m.handler, answer, answer.Detach
	}
}

// checkKind returns an error if the module can't do what is asked: answer an HTTP request, or run
// as a command.
func (m *Module) checkKind(request bool) error {
	switch {
	case m.entry == handleFunction && !request:
		return invalid("the module is not a command, but answers HTTP requests: run it with --http /PATH")
	case m.entry != "", m.SpeaksCGI():
		return nil
	case request && m.handler == nil:
		return invalid("the component exports neither wasi:http/incoming-handler nor wasi:http/handler, " +
			"so it can't answer HTTP requests: if it listens on a port, add --process; otherwise run it without --http")
	case !request && m.command == nil:
		return invalid("the component is not a command, but answers HTTP requests: run it with --http /PATH")
	}
	return nil
}

// runComponent runs a component.
func (i *Instance) runComponent(ctx context.Context) (code int32, err error) {
	_, cgi := i.answer.(*cgiResponse)
	switch command := cgi || i.guest.World.(*world.Guest).Request == nil; {
	case command && len(i.run.Type.Params) > 0:
		return spin.RunCron(ctx, i.guest, i.run)
	case command:
	case i.run.Type.Async:
		return 0, preview3.Serve(ctx, i.guest, i.run)
	default:
		return 0, preview2.Serve(ctx, i.guest, i.run)
	}
	err = i.guest.Call(ctx, i.run, nil, func(result abi.Value) {
		which, _ := result.Case() // ok or error
		code = int32(which)
	})
	return code, err
}

// worldConfig returns the configuration of a component's host functions.
func (i *Instance) worldConfig(s Spec) world.Config {
	return world.Config{
		Granted: world.Access{Args: s.Args, Env: world.SortedPairs(s.Env), App: s.App, Files: i.host.openFiles(), Session: s.Session},
		Stdin:   s.Stdin, Stdout: s.Stdout, Stderr: s.Stderr,
		Yield: i.host.work.yield, Sleep: i.host.work.wait, Block: i.host.work.block, Charge: i.host.work.charge,
		Sockets: &i.host.sockets, Request: s.Request, Response: s.Response, Detach: s.Detach, Starting: s.starting,
		Blobs: &i.host.blobs, Upgrade: i.host.upgrade, Holding: i.host.work.charges.hold, Remark: s.Remark,
	}
}
