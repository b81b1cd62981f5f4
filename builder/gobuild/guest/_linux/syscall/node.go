package syscall

import (
	"internal/byteorder"
	"runtime"
	"sync"
	"unsafe"
)

// The requests for the node; see docs/reference/guest-abi.md.
const (
	requestExtensions = 256 + iota
	requestMode
	requestRoom
	requestRestart
	requestMemory
	requestMap
	requestUnmap
)

const rootDescriptor = 3

//go:wasmimport wasi_snapshot_preview1 fd_advise
func sendRequest(fd int32, at, size int64, request int32) Errno

// A node of version 0.7 allows absolute links only after this, so it precedes all init functions.
var _ = sendRequest(rootDescriptor, 0, 0, requestExtensions)

// sharesFiles tells the node that the program leaves its locks to it, and announces its mappings.
//
//go:wasmexport wasmatrix_shares_files
func sharesFiles() {}

// requestBuffer keeps a request on the heap, because a stack may move.
var requestBuffer []byte

func askNode(fd int, request int32, b []byte) error {
	requestBuffer = b
	defer runtime.KeepAlive(b)
	return errnoErr(sendRequest(int32(fd), int64(uintptr(unsafe.Pointer(&b[0]))), int64(len(b)), request))
}

// memoryLimit returns --memory in bytes.
var memoryLimit = sync.OnceValue(func() int64 {
	b := make([]byte, 8)
	if err := askNode(rootDescriptor, requestMemory, b); err != nil {
		panic("wasmatrix: ask the node for the memory limit: " + err.Error())
	}
	return int64(byteorder.LEUint64(b))
})

// explained is an error whose code doesn't say enough.
type explained struct {
	code Errno
	why  string
}

func (e *explained) Error() string { return e.why }
func (e *explained) Unwrap() error { return e.code }

var remarked sync.Map

// remark writes a line to the log, once.
func remark(text string) {
	if _, repeated := remarked.LoadOrStore(text, true); !repeated {
		wasiWrite(Stderr, []byte("wasmatrix: note: "+text+"\n"))
	}
}

// refuse also logs its error, because programs don't expect these calls to fail.
func refuse(code Errno, why string) error {
	remark(why)
	return &explained{code, why}
}

// Programs look for Linux's texts in errors.
func init() {
	for code, text := range errorstr {
		if text != "" && 'A' <= text[0] && text[0] <= 'Z' {
			errorstr[code] = string(rune(text[0]-'A'+'a')) + text[1:]
		}
	}
	for code, text := range map[Errno]string{
		EADDRNOTAVAIL: "cannot assign requested address", EAGAIN: "resource temporarily unavailable", EBADF: "bad file descriptor",
		ECANCELED: "operation canceled", ECONNABORTED: "software caused connection abort", EHOSTUNREACH: "no route to host",
		EILSEQ: "invalid or incomplete multibyte or wide character", EIO: "input/output error", EXDEV: "invalid cross-device link",
		ELOOP: "too many levels of symbolic links", ENOMEM: "cannot allocate memory", ENOTSUP: "operation not supported",
		ENOTCONN: "transport endpoint is not connected", ENOTTY: "inappropriate ioctl for device",
	} {
		errorstr[code] = text
	}
}
