package runtime

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/sys"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/listeners"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/runtime/meter"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/preview1"
)

var _ = offerFunctions(processFunctions)

var processFunctions = []hostFunction{
	{openFunction, params(numberArg, numberArg), i32, processOpen, isCall},
	{"process_events", textArg, i32, ofProcess(processEvents), isRead},
	{"process_listen", nil, i32, ofProcess(processListen), isRead},
	{"conn_peer", params(numberArg, textArg), i32, withConn(connPeer, chosenPort), isRead},
	{"conn_read", params(numberArg, textArg), i32, withConn((*live.Conn).Receive, nil), isRead},
	{"conn_write", params(numberArg, textArg), i32, withConn((*live.Conn).Send, offerListeners), isRead},
	{"conn_close", params(numberArg, numberArg), i32, ofProcess(connClose), isRead},
	{"call_finish", numberArg, i32, ofProcess(callFinish), isConstant},
	{"call_answer", params(numberArg, textArg), i32, ofProcess(callAnswer), isConstant},
	{"call_cancel", numberArg, i32, ofProcess(callCancel), isRead},
	{"net_lookup", textArg, i32, netLookup, isCall},
	{"net_records", params(textArg, textArg), i32, netRecords, isCall},
	{"root_certificates", nil, i32, ofProcess(rootCertificates), isCall},
	{"volume_sync", nil, i32, volumeSync, isCall},
	{fileLockFunction, params(numberArg, numberArg, textArg), i32, ofProcess(fileLock), isClose},
	{"sql_file", params(textArg, numberArg), i32, ofProcess(sqlFile), isCall},
	{"sql_functions", params(numberArg, textArg), i32, sqlFunctions, isCall},
}

const openFunction, fileLockFunction = "process_open", "file_lock"

// sharingExport marks a Go program that leaves its locks to the node, and announces its mappings.
const sharingExport = "wasmatrix_shares_files"

// These results are no errors. The guest waits for an event, or answers a question.
const pending, asking = -100, -101

// Process has what a guest needs to run as a process.
type Process struct {
	*live.Guest

	Disk files.Disk
	// Memory has the guest's databases in memory, under the id [capability.MemoryProvider].
	Memory *capability.Session
	// Restart ends the guest soon, and starts it again. It must not wait, and may be nil.
	Restart func(args []string, env map[string]string)
	// UnlessExists is an absolute path, or "". If the guest has it, the guest exits with 0 before it
	// has begun, and the disk explains that.
	UnlessExists string
	// BeginSetUp is called before a guest begins that lacks this file. An error ends the guest.
	BeginSetUp func(context.Context) error
}

// beginProcess gives a process its files, and reports whether it has that of
// [Process.UnlessExists]. It does nothing for other guests.
func (h *host) beginProcess(ctx context.Context) (skipped bool, err error) {
	p := h.spec.Process
	if p == nil {
		return false, nil
	}
	defer func() { // see interrupt; no call of wazero is below this function
		switch cause := recover().(type) {
		case nil:
		case *sys.ExitError:
			err = cause
		default:
			panic(cause)
		}
	}()
	if err := h.joinFiles(); err != nil || p.UnlessExists == "" {
		return false, err
	}
	defer h.unlockFiles()
	root := h.lockFiles().Root()
	defer root.Close()
	switch exists, err := root.Has("." + p.UnlessExists); {
	case err != nil:
		return false, fmt.Errorf("look for %s: %w", p.UnlessExists, err)
	case !exists:
		h.work.block(ctx, func() { err = p.BeginSetUp(ctx) })
		return false, err
	}
	p.Disk.Explain("the step is skipped, because %s exists", p.UnlessExists)
	return true, nil
}

// CheckProcess returns an [*InvalidModuleError] unless the module can run as a process.
// declaredAsWASI is the field wasi_process of its spec.
func (m *Module) CheckProcess(declaredAsWASI bool) error {
	switch {
	case m.command != nil && !declaredAsWASI:
		return invalid("a component needs the field wasi_process to run as a process: upgrade the command line, which sets it")
	case m.command != nil, m.isBuiltAsProcess():
		return nil
	case m.handler != nil:
		return invalid("the component has no main function that could listen, but a handler of wasi:http: run it without --process")
	}
	return invalid("--process needs the directory of a Go program, the source of a script, or a component: " +
		"build the module for WASI 0.2, for example with cargo build --target wasm32-wasip2")
}

func (m *Module) isBuiltAsProcess() bool {
	if settings := m.Script(); settings != nil {
		return settings.Process
	}
	core, ok := m.compiled.(wazero.CompiledModule)
	return ok && slices.ContainsFunc(core.ImportedFunctions(), func(f api.FunctionDefinition) bool {
		module, name, _ := f.Import()
		return module == abiModule && name == openFunction
	})
}

// WhyAlone returns why a process with this module can't share its disk with others, or "".
func (m *Module) WhyAlone() string {
	core, isCore := m.compiled.(wazero.CompiledModule)
	switch {
	case m.Script() != nil:
		return ""
	case !isCore:
		return "a WASI server can't share its data, because its SQLite and its locks wouldn't notice the other programs"
	case core.ExportedFunctions()[sharingExport] == nil:
		return "the Go program was built with wasmatrix 0.7 or earlier, so its file locks wouldn't count for the other programs; " +
			"deploy it again from its source"
	}
	return ""
}

// process is the host's state of a process that has begun.
type process struct {
	backgroundCalls

	bell *sockets.Socket // is readable while there may be events
}

var errNoProcess = invalidArgument("this call is for a process, after " + openFunction + ": run the module with --process")

func processOpen(_ context.Context, h *host) (int64, error) {
	current, due := h.take(), h.take()
	session, err := h.ready()
	if err != nil {
		return 0, err
	}
	if h.spec.Process == nil || h.process != nil {
		return 0, errNoProcess
	}
	wasi, guest := h.preview1(), h.spec.Process.Guest
	bell, ring := h.sockets.Bell(wasi.Notifier())
	h.process = &process{bell: bell}
	h.process.open(h)
	guest.ChooseBy(listeners.Chooser{Port: h.spec.Env["PORT"], Ignored: listeners.ProfilerPort})
	guest.Open(ring)
	session.WatchMessages(func() { guest.Post(live.Message, 0) })
	if current != 0 && h.memory != nil {
		h.work.preempt = preemptGo(h.memory, current, due)
		wasi.PollFiles()
	}
	return int64(wasi.AddSocket(bell)), nil
}

// preemptGo returns a function that does what Go's monitor thread does on other systems. It sets
// the flag at the address due, which asks the scheduler to poll. If the scheduler hasn't cleared
// the flag a step later, the function sets the stack guard of the running goroutine, so that its
// next call enters the scheduler. current is the address of a pointer to that goroutine.
func preemptGo(memory api.Memory, current, due uint32) func(computed time.Duration) {
	const step, guardOffset, stackPreempt = time.Millisecond, 16, 1<<64 + meter.PreemptingGuard
	var (
		last  time.Duration
		asked bool // in the last step
	)
	return func(computed time.Duration) {
		if computed-last < step {
			return
		}
		if last, asked = computed, !asked; asked {
			memory.WriteByte(due, 1)
			return
		}
		if flag, _ := memory.ReadByte(due); flag == 0 {
			return
		}
		if goroutine, _ := memory.ReadUint32Le(current); goroutine != 0 { // 0 while the scheduler runs
			memory.WriteUint64Le(goroutine+guardOffset, stackPreempt)
		}
	}
}

// ofProcess restricts a function to processes.
func ofProcess(do func(context.Context, *host) (int64, error)) func(context.Context, *host) (int64, error) {
	return func(ctx context.Context, h *host) (int64, error) {
		if h.process == nil {
			return 0, errNoProcess
		}
		return do(ctx, h)
	}
}

func processEvents(_ context.Context, h *host) (int64, error) {
	to := h.bytes("the buffer for events", math.MaxInt32)
	var rung [1]byte
	_, err := h.process.bell.Read(rung[:])
	return int64(h.spec.Process.Take(to)), errors.Join(h.refused, err)
}

func processListen(_ context.Context, h *host) (int64, error) {
	h.spec.Process.Listen()
	return 0, nil
}

var errConnClosed = capability.Errorf(capability.Unavailable, "%w", live.ErrClosed)

// withConn adapts a function that takes a connection and a buffer. control serves the connection
// 0, and may be nil.
func withConn(
	do func(*live.Conn, []byte) (int, error), control func(*host, []byte) int,
) func(context.Context, *host) (int64, error) {
	return ofProcess(func(_ context.Context, h *host) (int64, error) {
		number, b := h.take(), h.bytes("the buffer", math.MaxInt32)
		if number == 0 && control != nil && h.refused == nil {
			return int64(control(h, b)), nil
		}
		c := h.spec.Process.Conn(number)
		if c == nil {
			h.refuse(errConnClosed)
		}
		if h.refused != nil {
			return 0, h.refused
		}
		h.work.turn.serve()
		switch n, err := do(c, b); {
		case err == nil:
			return int64(n), nil
		case errors.Is(err, live.ErrPending):
			return pending, nil
		}
		return 0, errConnClosed
	})
}

func connPeer(c *live.Conn, to []byte) (int, error) { return copy(to, c.Peer), nil }

func chosenPort(h *host, to []byte) int { return copy(to, h.spec.Process.Port()) }

// offerListeners takes the listeners of the guest, and ignores those beyond a limit.
func offerListeners(h *host, text []byte) int {
	const most = 16 << 10
	text = text[:min(len(text), most)]
	var open []listeners.Listener
	for word := range strings.FieldsSeq(string(text)) {
		open = append(open, listeners.Parse(word))
	}
	h.spec.Process.Offer(open)
	return len(text)
}

func connClose(_ context.Context, h *host) (int64, error) {
	if c := h.spec.Process.Conn(h.take()); c != nil {
		c.Shut(h.take() != 0)
	}
	return 0, nil
}

func netLookup(ctx context.Context, h *host) (int64, error) {
	name := h.text("the host")
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	addrs, err := s.Resolve(ctx, name)
	for _, a := range addrs {
		h.result = appendItem(h.result, a.Unmap().AsSlice())
	}
	return int64(len(addrs)), err
}

func netRecords(ctx context.Context, h *host) (int64, error) {
	kind, name := h.text("the type"), h.text("the name")
	s, err := h.ready()
	if err != nil {
		return 0, err
	}
	records, err := s.Records(ctx, net.DefaultResolver, kind, name)
	if err != nil {
		return 0, err
	}
	for _, r := range records {
		h.result = appendItem(h.result, r)
	}
	return int64(len(records)), nil
}

func rootCertificates(_ context.Context, h *host) (int64, error) {
	roots, err := sockets.Roots()
	h.result = nil
	for _, der := range roots {
		h.result = appendItem(h.result, der)
	}
	return int64(len(h.result)), err
}

func volumeSync(ctx context.Context, h *host) (int64, error) {
	if p := h.spec.Process; p != nil && p.Disk.Volume != nil {
		return 0, p.Disk.Volume.Sync(ctx)
	}
	return 0, nil
}

// fileLock returns an error code of WASI, since the guest's C library or Go's passes that on.
func fileLock(ctx context.Context, h *host) (int64, error) {
	descriptor, sets, lock := h.take(), h.take() != 0, h.bytes("the lock", preview1.LockSize)
	if h.refused != nil || len(lock) < preview1.LockSize {
		return 0, cmp.Or(h.refused, invalidArgument("a lock has %d bytes", preview1.LockSize))
	}
	if _, err := h.lockFilesInCall(ctx); err != nil {
		return 0, err
	}
	defer h.unlockFiles()
	return int64(h.wasi.Lock(descriptor, sets, lock)), nil
}

// awaitClosedFiles waits until the files that a process has closed are stored. A row or a job may
// name them.
func awaitClosedFiles(ctx context.Context, h *host) error {
	if p := h.spec.Process; p != nil && p.Disk.Volume != nil {
		return p.Disk.Volume.SyncClosed(ctx)
	}
	return nil
}

func sqlFile(ctx context.Context, h *host) (int64, error) {
	path, create := h.text("the path"), h.take() != 0
	s, err := h.ready()
	if err == nil {
		_, err = s.CheckDatabase(ctx, capability.TypeSQL, "")
	}
	if err != nil {
		return 0, err
	}
	disk, err := h.lockFilesInCall(ctx)
	if err != nil {
		return 0, err
	}
	defer h.unlockFiles()
	name, err := disk.OpenDatabase(path, create)
	if errors.As(err, new(files.Error)) {
		return 0, capability.Errorf(capability.NotFound, "%s: %w", path, err)
	}
	h.result = []byte(name)
	return int64(len(name)), err
}

func sqlFunctions(_ context.Context, h *host) (int64, error) {
	if h.take(); h.sql.functions.Call == nil {
		return 0, errNoProcess
	}
	h.sql.functions.Declared = h.text("the list of functions")
	return 0, h.refused
}
