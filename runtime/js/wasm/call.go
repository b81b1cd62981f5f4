package wasm

import (
	"context"
	"encoding/binary"
	"errors"
	"strconv"
	"strings"

	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

const (
	// slotBytes is the size of each argument and result, in the buffer through which they pass.
	slotBytes = 8
	// deepest limits the calls from the script that wait for their imports. The engine allows 64.
	deepest = 56
	// mostIdle is how many functions of an instance keep their call stacks.
	mostIdle = 32
)

var le = binary.LittleEndian

// call is the call of an export.
type call struct {
	*instance

	slots []byte
}

type callKey struct{}

// callExport takes an instance, the number of an export, and the slots. It returns nothing, the
// text of a trap, or false if an import has thrown.
func callExport(c *native.Call, i *instance) (any, error) {
	all, number, this := native.State[instances](c.Run), c.Int(1), &call{i, c.Bytes(2)}
	if all.depth == deepest || len(this.slots) < mostValues*slotBytes {
		return nil, native.RangeError("Maximum call stack size exceeded: calls of WebAssembly can be nested %d times", deepest)
	}
	f, err := i.take(number)
	if err != nil {
		return nil, err
	}
	params, results := f.Definition().ParamTypes(), f.Definition().ResultTypes()
	stack := make([]uint64, max(len(params), len(results)))
	this.read(params, stack)
	all.depth++
	err = f.CallWithStack(context.WithValue(c.Ctx, callKey{}, this), stack)
	if all.depth--; err == nil && i.idle[number] == nil && len(i.idle) < mostIdle {
		i.idle[number] = f
	} else {
		i.host.Unwatch(f)
	}
	if err == nil {
		this.write(results, stack)
		return nil, nil
	}
	if errors.Is(err, errThrown) {
		return false, nil
	}
	first, _, _ := strings.Cut(err.Error(), "\n")
	if trap, ok := strings.CutPrefix(first, "wasm error: "); ok || first == "stack overflow" {
		return trap, nil
	}
	panic(err) // the run is over
}

// take returns an exported function that isn't running.
func (i *instance) take(number int) (api.Function, error) {
	if f := i.idle[number]; f != nil {
		delete(i.idle, number)
		return f, nil
	}
	f := i.module.ExportedFunction(strconv.Itoa(number))
	if f == nil || !crosses([2]string{string(f.Definition().ParamTypes()), string(f.Definition().ResultTypes())}) {
		return nil, native.TypeError("JavaScript can't call a function with vectors, references to functions, or %d values", mostValues)
	}
	i.host.Watch(f)
	return f, nil
}

// callImport calls the script's function for an import.
func (c *call) callImport(number int, params, results []byte, stack []uint64) {
	c.write(params, stack)
	if returned, _ := c.ask("callImport", number).(bool); !returned {
		panic(errThrown)
	}
	c.read(results, stack)
}

func (c *call) read(types []byte, stack []uint64) {
	for n, t := range types {
		stack[n] = narrow(t, le.Uint64(c.slots[n*slotBytes:]))
	}
}

func (c *call) write(types []byte, stack []uint64) {
	for n, t := range types {
		le.PutUint64(c.slots[n*slotBytes:], narrow(t, stack[n]))
	}
}

// narrow clears the bits that a type doesn't have. Compiled code must not get them from the script,
// nor the script from the host's stack.
func narrow(t byte, value uint64) uint64 {
	if t == i64 || t == f64 {
		return value
	}
	return uint64(uint32(value))
}
