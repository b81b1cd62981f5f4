package wasmprocess

import (
	"cmp"
	"context"
	"encoding/binary"
	"net"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
	"github.com/wasmatrix/wasmatrix/sdk/go/internal/stream"
)

// Config configures a process.
type Config struct {
	// Running points to the runtime's pointer to the running goroutine, and Due to a byte. The node
	// uses them to preempt goroutines. Both may be nil.
	Running, Due unsafe.Pointer
	// Connected gets each connection after [Listen], and Terminate is called for [StopSignal]. They
	// run in goroutines of their own.
	Connected func(net.Conn)
	Terminate func()
}

var stopSignal atomic.Uint32

// StopSignal returns the number of the signal with which the node has asked the process to exit.
func StopSignal() int {
	const sigterm = 15 // nodes up to 0.7 send no number
	return int(cmp.Or(stopSignal.Load(), sigterm))
}

// The events of docs/reference/guest-abi.md.
const (
	connected = 1 + iota
	ready
	finished
	message
	terminate
	probe
)

// abi.Calling guards these.
var (
	calls   = map[uint32]chan struct{}{}
	conns   = map[uint32]*conn{}
	arrival = make(chan struct{})
)

// Start begins to take the node's events.
func Start(cfg Config) error {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	descriptor, err := abi.Called(processOpen(cfg.Running, cfg.Due))
	if err != nil {
		return err
	}
	bell, err := stream.Open(descriptor, "events")
	if err != nil {
		return err
	}
	raw, err := bell.SyscallConn()
	if err != nil {
		return err
	}
	abi.Await, abi.Arrival = await, func() <-chan struct{} { return arrival }
	abi.SQLFunctions = func(connection uint32, declared string) int32 { return sqlFunctions(connection, declared) }
	go func() {
		events := make([]byte, 4<<10)
		panic(raw.Read(func(uintptr) (done bool) {
			for n := len(events); n == len(events); {
				n = int(processEvents(abi.Data(events)))
				cfg.dispatch(events[:n])
			}
			return false
		}))
	}()
	return nil
}

func (cfg *Config) dispatch(events []byte) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	for e := range slices.Chunk(events, 8) {
		switch number := binary.LittleEndian.Uint32(e[4:]); e[0] {
		case connected:
			conns[number] = newConn(number)
			go cfg.Connected(conns[number])
		case ready:
			if c := conns[number]; c != nil {
				c.wake()
			}
		case finished:
			signal(calls[number])
		case message:
			close(arrival)
			arrival = make(chan struct{})
		case terminate:
			stopSignal.Store(number)
			go cfg.Terminate()
		case probe:
			dropStoppedTimers()
		}
	}
}

// dropStoppedTimers makes the scheduler tidy its timers, as it does when one is moved to the front.
// It would otherwise wake for stopped ones, and the node would delay SIGTERM until then.
func dropStoppedTimers() { time.AfterFunc(time.Hour, func() {}).Reset(0) }

func signal(to chan<- struct{}) {
	select {
	case to <- struct{}{}:
	default:
	}
}

// await implements [abi.Await].
func await(cancel <-chan struct{}, answer func([]byte) []byte) int32 {
	number := uint32(abi.ResultNumber())
	if value := callFinish(number); value != abi.Pending && value != abi.Asking {
		return value
	}
	woken := make(chan struct{}, 1)
	calls[number] = woken
	for {
		abi.Calling.Unlock()
		select {
		case <-woken:
		case <-cancel:
			cancel = nil
			callCancel(number)
		}
		abi.Calling.Lock()
		switch value := callFinish(number); value {
		case abi.Pending:
		case abi.Asking:
			question := abi.Result()
			abi.Calling.Unlock()
			at, size := abi.Data(answer(question))
			if abi.Calling.Lock(); callAnswer(number, at, size) < 0 {
				callCancel(number)
			}
		default:
			delete(calls, number)
			return value
		}
	}
}

// Listen tells the node that the program accepts connections.
func Listen() { processListen() }

// LookupIP returns the addresses of a host that a grant of tcp or http allows.
func LookupIP(ctx context.Context, host string) (addrs []net.IPAddr, _ error) {
	found, err := result(func() int32 { return abi.Finished(netLookup(host), ctx.Done(), nil) })
	for _, ip := range abi.Items(found) {
		addrs = append(addrs, net.IPAddr{IP: ip})
	}
	return addrs, err
}

// LookupRecords returns the DNS records of a type such as MX, with the fields of a zone file.
func LookupRecords(ctx context.Context, kind, name string) (records []string, _ error) {
	found, err := result(func() int32 { return abi.Finished(netRecords(kind, name), ctx.Done(), nil) })
	for _, r := range abi.Items(found) {
		records = append(records, string(r))
	}
	return records, err
}

// RootCertificates returns the certificates that the node's host trusts, in DER.
func RootCertificates() ([][]byte, error) {
	found, err := result(func() int32 { return rootCertificates() })
	return abi.Items(found), err
}

// Sync waits until all changes of the volume are stored.
func Sync() error {
	_, err := result(func() int32 { return volumeSync() })
	return err
}

// Database returns the name of the database for the SQLite file at an absolute path.
func Database(path string, create bool) (string, error) {
	var flags uint32
	if create {
		flags = 1
	}
	name, err := result(func() int32 { return sqlFile(path, flags) })
	return string(name), err
}

func result(call func() int32) ([]byte, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if _, err := abi.Called(call()); err != nil {
		return nil, err
	}
	return abi.Result(), nil
}
