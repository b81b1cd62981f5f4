package sqlite

import (
	"database/sql/driver"
	"fmt"
	"slices"
	"time"
)

// ExecQuerierContext is the connection that a hook gets.
type ExecQuerierContext interface {
	driver.ExecerContext
	driver.QueryerContext
}

// ConnectionHookFn is called for each new connection.
type ConnectionHookFn func(conn ExecQuerierContext, dsn string) error

// RegisterConnectionHook adds a hook to the registered driver.
func RegisterConnectionHook(hook ConnectionHookFn) { registered.RegisterConnectionHook(hook) }

// RegisterConnectionHook adds a hook.
func (d *Driver) RegisterConnectionHook(hook ConnectionHookFn) { d.hooks = append(d.hooks, hook) }

// FunctionContext is the first argument of functions.
type FunctionContext struct{}

type scalar = func(*FunctionContext, []driver.Value) (driver.Value, error)

// FunctionImpl describes a scalar function.
type FunctionImpl struct {
	NArgs         int32 // -1 for any number
	Deterministic bool
	Scalar        scalar
}

type function struct {
	FunctionImpl

	name string
}

func (f function) call(args []driver.Value) (driver.Value, error) {
	result, err := f.Scalar(&FunctionContext{}, args)
	if t, ok := result.(time.Time); ok {
		result = t.Unix()
	}
	return result, err
}

// RegisterFunction lets the statements of later connections call a function.
func RegisterFunction(name string, f *FunctionImpl) error {
	if slices.ContainsFunc(registered.functions, func(other function) bool { return other.name == name }) {
		return fmt.Errorf("a function named %q is already registered", name)
	}
	registered.functions = append(registered.functions, function{*f, name})
	return nil
}

// RegisterScalarFunction is short for [RegisterFunction].
func RegisterScalarFunction(name string, arguments int32, f scalar) error {
	return RegisterFunction(name, &FunctionImpl{arguments, false, f})
}

// RegisterDeterministicScalarFunction is short for [RegisterFunction].
func RegisterDeterministicScalarFunction(name string, arguments int32, f scalar) error {
	return RegisterFunction(name, &FunctionImpl{arguments, true, f})
}

// MustRegisterFunction is like [RegisterFunction], but panics.
func MustRegisterFunction(name string, f *FunctionImpl) {
	if err := RegisterFunction(name, f); err != nil {
		panic(err)
	}
}

// MustRegisterScalarFunction is short for [MustRegisterFunction].
func MustRegisterScalarFunction(name string, arguments int32, f scalar) {
	MustRegisterFunction(name, &FunctionImpl{arguments, false, f})
}

// MustRegisterDeterministicScalarFunction is short for [MustRegisterFunction].
func MustRegisterDeterministicScalarFunction(name string, arguments int32, f scalar) {
	MustRegisterFunction(name, &FunctionImpl{arguments, true, f})
}
