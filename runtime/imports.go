package runtime

import (
	"context"
	"fmt"
	"strings"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/sys"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/preview1"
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

// hostFunction is a function that guests may import. docs/guest-abi.md describes them; a test
// compares that page with this table.
type hostFunction struct {
	name   string
	params []api.ValueType
	result api.ValueType
	do     func(ctx context.Context, h *host) (int64, error)
}

func params(types ...[]api.ValueType) []api.ValueType {
	var all []api.ValueType
	for _, t := range types {
		all = append(all, t...)
	}
	return all
}

func hostFunctions() []hostFunction {
	var (
		text   = []api.ValueType{i32, i32} // a pointer and a length; also used for bytes
		number = []api.ValueType{i32}
		long   = []api.ValueType{i64}
	)
	return []hostFunction{
		{"abi_version", nil, i32, abiVersion},
		{"result_len", nil, i32, resultLen},
		{"result_read", params(number, number, number), i32, resultRead},
		{"result_number", nil, i64, resultNumber},

		{"kv_get", params(text, text, text), i32, kvGet},
		{"kv_exists", params(text, text, text), i32, kvExists},
		{"kv_set", params(text, text, text, text, long, long), i32, kvSet},
		{"kv_delete", params(text, text, text, long), i32, kvDelete},
		{"kv_increment", params(text, text, text, long), i32, kvIncrement},
		{"kv_list", params(text, text, text, text, number), i32, kvList},

		{"http_open", params(text, text, text, text, long, long), i32, httpOpen},
		{"http_options", params(number, number, long, long, long), i32, httpOptions},
		{"http_write", params(number, text), i32, httpWrite},
		{"http_write_trailers", params(number, text), i32, httpWriteTrailers},
		{"http_send", number, i32, httpSend},
		{"http_read", params(number, text), i32, httpRead},
		{"http_read_trailers", number, i32, httpReadTrailers},
		{"http_close", number, i32, httpClose},

		{"request_head", nil, i32, requestHead},
		{"request_read", text, i32, requestRead},
		{"request_trailers", nil, i32, requestTrailers},
		{"response_begin", params(number, text), i32, responseBegin},
		{"response_write", text, i32, responseWrite},
		{"response_trailers", text, i32, responseTrailers},

		{"msg_publish", params(text, text, text), i32, msgPublish},
		{"msg_request", params(text, text, text, long), i32, msgRequest},
		{"msg_reply", text, i32, msgReply},
		{"msg_subscribe", params(text, text, number), i32, msgSubscribe},
		{"msg_unsubscribe", number, i32, msgUnsubscribe},
		{"msg_receive", params(number, long), i32, msgReceive},
		{"msg_dropped", nil, i32, msgDropped},

		{"tcp_connect", params(text, text), i32, tcpConnect},
		{"tcp_status", number, i32, tcpStatus},

		{"sql_dialect", params(text, text), i32, sqlDialect},
		{"sql_run", params(number, text, text, text, text, text, number, long), i32, sqlRun},
		{"sql_error_code", nil, i32, sqlErrorCode},
		{"sql_in_transaction", number, i32, sqlInTransaction},
		{"sql_close", number, i32, sqlClose},
	}
}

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
	sockets sockets.Set
	// handling is the request that the guest answers, or nil.
	handling *handling

	// The current call.
	memory  api.Memory // nil if the guest has none
	args    []uint64   // arguments that have not been taken yet
	refused error      // the first error in the arguments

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
	// These functions don't replace the result of the previous call. Those that close something are
	// among them, as guests call them before they read the error.
	reads := strings.HasPrefix(f.name, "result_") || f.name == "sql_in_transaction"
	keeps := reads || strings.HasSuffix(f.name, "_close")
	waits := !reads && f.name != "abi_version"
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
		h.args, h.refused = stack[:len(f.params)], nil
		if !keeps {
			h.result, h.number = nil, 0
		}
		if waits {
			h.work.beginCall()
		}
		value, err := e.guarded(ctx, f, h)
		if waits {
			h.work.endCall(ctx)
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
	for _, x := range h.exchanges {
		x.close()
	}
	h.exchanges, h.answered, h.result, h.memory, h.args = nil, nil, nil, nil, nil
	h.sql.code, h.sql.transactions = "", nil // they end with the session
}

// closeKept closes what a reused guest keeps between requests.
func (h *host) closeKept() {
	h.sockets.Close()
	if h.files != nil {
		if err := h.files.Close(); err != nil {
			h.engine.log.Warn("failed to delete a guest's files", "err", err)
		}
	}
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
