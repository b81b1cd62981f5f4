package runtime

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/sys"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/preview1"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// ABIVersion is the version of the functions that module wasmatrix provides to guests. New
// functions don't raise it. If a function changes or is removed, both versions will be provided for
// some time.
const ABIVersion = 1

// abiModule is the name of the module that guests import.
const abiModule = "wasmatrix"

const (
	i32 = api.ValueTypeI32
	i64 = api.ValueTypeI64
)

// hostFunction is a function that guests may import. docs/reference/guest-abi.md describes them; a
// test compares that page with them.
type hostFunction struct {
	name   string
	params []api.ValueType
	result api.ValueType
	do     func(ctx context.Context, h *host) (int64, error)
	effect effect
}

// effect describes whether a host function keeps the result of the previous call, and whether it
// may wait.
type effect struct{ keepsResult, waits bool }

// The effects.
var (
	isCall     = effect{waits: true}
	isClose    = effect{keepsResult: true, waits: true} // guests close something before they read an error
	isRead     = effect{keepsResult: true}
	isConstant = effect{}
)

// The parameters of one argument.
var (
	textArg   = []api.ValueType{i32, i32} // a pointer and a length; also used for bytes
	numberArg = []api.ValueType{i32}
	longArg   = []api.ValueType{i64}
)

func params(types ...[]api.ValueType) []api.ValueType {
	var all []api.ValueType
	for _, t := range types {
		all = append(all, t...)
	}
	return all
}

// allFunctions has the functions of module wasmatrix. It doesn't change after the package's start.
var allFunctions []hostFunction

// offerFunctions adds functions to module wasmatrix. Each type of capability calls it in its file
// imports_NAME.go. It has a result so that the declaration of a variable can call it.
func offerFunctions(functions []hostFunction) struct{} { //nolint:unparam // see above
	allFunctions = append(allFunctions, functions...)
	return struct{}{}
}

func hostFunctions() []hostFunction { return allFunctions }

// The functions that need no capability.
var _ = offerFunctions([]hostFunction{
	{"abi_version", nil, i32, abiVersion, isConstant},
	{"result_len", nil, i32, resultLen, isRead},
	{"result_read", params(numberArg, numberArg, numberArg), i32, resultRead, isRead},
	{"result_number", nil, i64, resultNumber, isRead},
	{"request_head", nil, i32, requestHead, isCall},
	{"request_read", textArg, i32, requestRead, isCall},
	{"request_trailers", nil, i32, requestTrailers, isCall},
	{"response_begin", params(numberArg, textArg), i32, responseBegin, isCall},
	{"response_write", textArg, i32, responseWrite, isCall},
	{"response_trailers", textArg, i32, responseTrailers, isCall},
})

// offerImports provides module wasmatrix to guests.
func (e *Engine) offerImports(ctx context.Context, r wazero.Runtime) error {
	b := r.NewHostModuleBuilder(abiModule)
	for _, f := range hostFunctions() {
		b.NewFunctionBuilder().
			WithGoModuleFunction(api.GoModuleFunc(e.hostCall(f)), f.params, []api.ValueType{f.result}).
			Export(f.name)
	}
	if _, err := b.Instantiate(ctx); err != nil {
		return fmt.Errorf("provide module %s: %w", abiModule, err)
	}
	return nil
}

// hostKey is the context key of a run's *host. A lookup takes a few nanoseconds and needs no lock.
type hostKey struct{}

// host holds the state of an instance's imports. A guest makes one call at a time.
type host struct {
	engine  *Engine
	spec    Spec
	work    *work           // nil outside of a run
	ctx     context.Context // of the run, for code that gets no context; set before the guest starts
	wasi    *preview1.Guest // nil before the first call
	files   *files.FS       // nil before it is needed
	user    *files.User     // nil before it has locked shared files
	sockets sockets.Set
	blobs   stream.Table
	// handling is the request that the guest answers, or nil.
	handling *handling
	script   *js.Guest // nil unless the guest runs a script
	process  *process  // nil unless it is one, and has opened its queue of events

	// The current call.
	memory   api.Memory    // nil if the guest has none
	args     []uint64      // arguments that have not been taken yet
	refused  error         // the first error in the arguments
	computed time.Duration // by a provider, for the guest

	// The result of the previous call, for result_len, result_read and result_number.
	result []byte // read-only, as the provider may share it
	number int64

	capabilityID, bucket string // the last ones used: they rarely change

	exchanges map[int32]*exchange // HTTP requests
	answered  []int32             // those whose response has been read
	last      int32               // the last number assigned to an exchange

	sql queries
}

// hostCall adapts a host function to wazero.
func (e *Engine) hostCall(f hostFunction) func(context.Context, api.Module, []uint64) {
	ofProcess := inBackground(f)
	return func(ctx context.Context, m api.Module, stack []uint64) {
		h, ok := ctx.Value(hostKey{}).(*host)
		if !ok { // not called by Instance.Run
			h = &host{}
		}
		if h.memory == nil {
			h.memory = memoryOf(m)
		}
		if h.spec.starting != nil {
			h.spec.starting(f.name, stack[:len(f.params)])
		}
		f := &f
		if h.process != nil {
			f = &ofProcess
		}
		keeps, waits := f.effect.keepsResult, f.effect.waits
		h.args, h.refused, h.computed = stack[:len(f.params)], nil, 0
		if !keeps {
			h.result, h.number = nil, 0
		}
		if waits {
			h.work.beginCall()
		}
		value, err := e.guarded(ctx, *f, h)
		if h.work.keepResult(h.result); waits {
			h.work.endCall(ctx)
			h.work.charge(ctx, h.computed)
		}
		if ctx.Err() != nil {
			panic(sys.NewExitError(sys.ExitCodeContextCanceled)) // end the guest before it can exit with its own code
		}
		if err != nil {
			failed := capability.FromError(err)
			value = int64(failed.Status)
			if !keeps {
				h.number, h.result = 0, []byte(strings.ToValidUTF8(failed.Message, "\uFFFD"))
			}
		}
		if f.result == i32 {
			value = int64(uint32(value))
		}
		stack[0] = uint64(value)
	}
}

// guarded turns a panic in a provider into an error of this call.
func (e *Engine) guarded(ctx context.Context, f hostFunction, h *host) (value int64, err error) {
	defer func() {
		if p := recover(); p != nil {
			e.log.ErrorContext(ctx, "a guest's call panicked", "operation", f.name, "err", p)
			err = capability.Errorf(capability.Internal, "internal error in %s: %v", f.name, p)
		}
	}()
	return f.do(ctx, h)
}

// memoryOf returns the guest's memory, or nil if it has none.
func memoryOf(m api.Module) (memory api.Memory) {
	defer func() {
		if recover() != nil { // without a memory, wazero returns a non-nil interface with a nil value
			memory = nil
		}
	}()
	memory = m.Memory()
	memory.Size()
	return memory
}

// close ends all open requests. The session is closed by its creator.
func (h *host) close() {
	if h.process != nil {
		h.process.close()
		h.process = nil
	}
	for _, x := range h.exchanges {
		x.close()
	}
	h.blobs.CloseAll()
	h.sql.cursors.Close()
	h.exchanges, h.answered, h.result, h.memory, h.args = nil, nil, nil, nil, nil
	h.sql.code, h.sql.transactions = "", nil // they end with the session
}

// closeKept closes what a reused guest keeps between requests.
func (h *host) closeKept() {
	h.sockets.Close()
	h.closeFiles()
}

// ready returns the session, or the first error in the arguments. Call it after all arguments have
// been taken.
func (h *host) ready() (*capability.Session, error) {
	if h.refused != nil {
		return nil, h.refused
	}
	return h.granted()
}

// granted returns the session, or an error if there is none.
func (h *host) granted() (*capability.Session, error) {
	if h.spec.Session == nil {
		return nil, errNoSession
	}
	return h.spec.Session, nil
}

var errNoSession = capability.Errorf(capability.UnknownGrant, "this instance has no grants")

func abiVersion(context.Context, *host) (int64, error) { return ABIVersion, nil }

func resultLen(_ context.Context, h *host) (int64, error) { return int64(len(h.result)), nil }

func resultNumber(_ context.Context, h *host) (int64, error) { return h.number, nil }

func resultRead(_ context.Context, h *host) (int64, error) {
	at, from, size := h.take(), h.take(), h.take()
	to, err := h.view("the buffer for the result", at, size)
	if err != nil {
		return 0, err
	}
	return int64(copy(to, h.result[min(int(from), len(h.result)):])), nil
}
