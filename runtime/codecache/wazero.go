package codecache

import (
	"context"
	"reflect"
	"sync"

	"github.com/tetratelabs/wazero"
)

// private follows unexported fields of wazero's types, and returns the last one so that it can be
// set. The result is invalid if a field doesn't exist, as with wazero's interpreter.
func private(v reflect.Value, names ...string) reflect.Value {
	for _, name := range names {
		for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
			v = v.Elem()
		}
		if v = v.FieldByName(name); !v.IsValid() {
			break
		}
		v = reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
	}
	return v
}

// dropBodies releases the WebAssembly of functions that have machine code.
func dropBodies(m wazero.CompiledModule) {
	if v := reflect.ValueOf(m); private(v, "compiledEngine", "sortedCompiledModules").IsValid() {
		private(v, "module", "CodeSection").Clear()
	}
}

// codeBytes returns the size of a module's machine code, which is outside of Go's heap.
func codeBytes(m wazero.CompiledModule) int64 {
	v := reflect.ValueOf(m)
	all := private(v, "compiledEngine", "compiledModules")
	if !all.IsValid() {
		return 0
	}
	defer lockEngine(m).Unlock()
	code := all.MapIndex(private(v, "module", "ID"))
	if !code.IsValid() { // the runtime is closed
		return 0
	}
	return int64(private(code, "executable").Len())
}

func lockEngine(m wazero.CompiledModule) sync.Locker {
	mu := private(reflect.ValueOf(m), "compiledEngine", "mux").Addr().Interface().(sync.Locker)
	mu.Lock()
	return mu
}

// closeCode closes compiled code. wazero removes the code from a list, but leaves a pointer behind
// the end of that list, which would keep the code in memory.
func closeCode(ctx context.Context, m wazero.CompiledModule) error {
	err := m.Close(ctx)
	if list := private(reflect.ValueOf(m), "compiledEngine", "sortedCompiledModules"); list.IsValid() {
		defer lockEngine(m).Unlock()
		list.Slice(list.Len(), list.Cap()).Clear()
	}
	return err
}
