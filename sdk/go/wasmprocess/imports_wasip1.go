package wasmprocess

import "unsafe"

// The functions of docs/reference/guest-abi.md that only processes import.

//go:wasmimport wasmatrix process_open
func processOpen(running, due unsafe.Pointer) int32

//go:wasmimport wasmatrix process_events
func processEvents(at unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix process_listen
func processListen() int32

//go:wasmimport wasmatrix conn_peer
func connPeer(number uint32, at unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix conn_read
func connRead(number uint32, at unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix conn_write
func connWrite(number uint32, at unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix conn_close
func connClose(number, both uint32) int32

//go:wasmimport wasmatrix call_finish
func callFinish(number uint32) int32

//go:wasmimport wasmatrix call_answer
func callAnswer(number uint32, at unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix call_cancel
func callCancel(number uint32) int32

//go:wasmimport wasmatrix net_lookup
func netLookup(host string) int32

//go:wasmimport wasmatrix net_records
func netRecords(kind, name string) int32

//go:wasmimport wasmatrix root_certificates
func rootCertificates() int32

//go:wasmimport wasmatrix volume_sync
func volumeSync() int32

//go:wasmimport wasmatrix sql_file
func sqlFile(path string, create uint32) int32

//go:wasmimport wasmatrix sql_functions
func sqlFunctions(connection uint32, declared string) int32
