package world

import (
	"context"
	"fmt"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// Call is a guest's call of a function of the host.
type Call struct {
	*abi.Call
	*Guest
	*Access

	Context context.Context //nolint:containedctx // of this call only
}

// IsRestricted reports whether the caller is a dependency that doesn't inherit the interface.
func (c Call) IsRestricted() bool { return c.Access != &c.Granted }

// Go runs a function beside the guest's own tasks. They take turns, so it needs no locks.
func (c Call) Go(run func(*abi.Call)) { c.Call.Guest.Go(c.Context, run) }

// ErrNoGrants is the answer to guests without a session.
var ErrNoGrants = capability.Errorf(capability.UnknownGrant, "this instance has no grants")

// Ask calls a provider. Others may compute meanwhile.
func (c Call) Ask(do func(*capability.Session) error) error {
	if c.Session == nil {
		return ErrNoGrants
	}
	var err error
	c.Block(c.Context, func() { err = do(c.Session) })
	return err
}

// AwaitFiles waits until the files that a process has closed are stored, because a row or a job may
// name them. The caller must let other guests compute. Any goroutine may call it.
func (g *Guest) AwaitFiles(ctx context.Context) error {
	if g.Process == nil {
		return nil
	}
	return g.Process.AwaitFiles(ctx)
}

// Return writes the result of a function that may fail. setError writes err, unless it is nil.
// Otherwise set writes the value. set is nil for functions without one.
func (c Call) Return(err error, setError func(abi.Slot, error), set func(abi.Slot)) {
	if err != nil {
		setError(c.Result().SetCase(abi.Failed), err)
		return
	}
	if to := c.Result().SetCase(abi.OK); set != nil {
		set(to)
	}
}

// Functions holds functions of the host by their names, which [component.NewHost] describes.
type Functions map[string]func(Call)

// Interfaces is what a package provides to components.
type Interfaces struct {
	Types     []byte // a component that imports the interfaces
	Functions []Functions
}

// NewHost returns a host with the interfaces of some packages. It adds the functions that WASI 0.2
// and 0.3 share, so both must be among them.
func NewHost(provided ...Interfaces) (*component.Host, error) {
	tables := []Functions{
		cliFunctions, clockFunctions, randomFunctions, fileFunctions, socketCreators, udpFunctions(),
		socketProperties(tcpMethod2, ""), socketProperties(tcpMethod3, "get-"), fieldFunctions, optionFunctions(),
		candidateFunctions,
		partFunctions(httpTypes+"[method]outgoing-request.", ""), partFunctions(httpTypes+"[method]request.", "get-"),
		responseParts(httpTypes+"[method]outgoing-response.", ""), responseParts(httpTypes+"[method]response.", "get-"),
	}
	var types [][]byte
	for _, p := range provided {
		types, tables = append(types, p.Types), append(tables, p.Functions...)
	}
	all := map[string]abi.HostFunc{}
	for _, functions := range tables {
		for name, f := range functions {
			if all[name] != nil {
				return nil, fmt.Errorf("provide WASI: %s is implemented twice", name)
			}
			all[name] = func(ctx context.Context, c *abi.Call) {
				guest := c.Guest.World.(*Guest)
				if guest.Starting != nil {
					guest.Starting(name, nil)
				}
				access := &guest.Granted
				if c.Restricted {
					access = &Access{}
				}
				f(Call{c, guest, access, ctx})
			}
		}
	}
	host, err := component.NewHost(all, types...)
	if err != nil {
		return nil, fmt.Errorf("provide WASI: %w", err)
	}
	return host, nil
}
