package abi

import "unsafe"

// The functions of docs/reference/guest-abi.md. A string is passed as a pointer and a length.

//go:wasmimport wasmatrix result_len
func ResultLen() int32

//go:wasmimport wasmatrix result_read
func ResultRead(to unsafe.Pointer, from, size uint32) int32

//go:wasmimport wasmatrix result_number
func ResultNumber() int64

//go:wasmimport wasmatrix kv_get
func KVGet(capability, bucket, key string) int32

//go:wasmimport wasmatrix kv_exists
func KVExists(capability, bucket, key string) int32

//go:wasmimport wasmatrix kv_set
func KVSet(capability, bucket, key string, value unsafe.Pointer, size uint32, ttl, ifRevision int64) int32

//go:wasmimport wasmatrix kv_delete
func KVDelete(capability, bucket, key string, ifRevision int64) int32

//go:wasmimport wasmatrix kv_increment
func KVIncrement(capability, bucket, key string, by int64) int32

//go:wasmimport wasmatrix kv_list
func KVList(capability, bucket, prefix, after string, limit int32) int32

//go:wasmimport wasmatrix blob_head
func BlobHead(capability, bucket, key string) int32

//go:wasmimport wasmatrix blob_get
func BlobGet(capability, bucket, key string, offset, length int64, ifMatch string) int32

//go:wasmimport wasmatrix blob_read
func BlobRead(reader int32, to unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix blob_put
func BlobPut(capability, bucket, key, contentType string, metadata unsafe.Pointer, n uint32, ifMatch string, flags uint32) int32

//go:wasmimport wasmatrix blob_write
func BlobWrite(writer int32, from unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix blob_commit
func BlobCommit(writer int32) int32

//go:wasmimport wasmatrix blob_close
func BlobClose(handle int32) int32

//go:wasmimport wasmatrix blob_delete
func BlobDelete(capability, bucket, key, ifMatch string) int32

//go:wasmimport wasmatrix blob_list
func BlobList(capability, bucket, prefix, after string, limit int32) int32

//go:wasmimport wasmatrix blob_reference
func BlobReference(capability, bucket, key string) int32

//go:wasmimport wasmatrix blob_sign
func BlobSign(capability, bucket, key, method, route, contentType string, expires, maxSize int64, flags uint32) int32

//go:wasmimport wasmatrix http_open
func HTTPOpen(capability, method, url string, header unsafe.Pointer, size uint32, length, limit int64) int32

//go:wasmimport wasmatrix http_options
func HTTPOptions(request, follow int32, connect, firstByte, betweenBytes int64) int32

//go:wasmimport wasmatrix http_write
func HTTPWrite(request int32, from unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix http_write_trailers
func HTTPWriteTrailers(request int32, trailers unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix http_send
func HTTPSend(request int32) int32

//go:wasmimport wasmatrix http_read
func HTTPRead(request int32, to unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix http_read_trailers
func HTTPReadTrailers(request int32) int32

//go:wasmimport wasmatrix http_close
func HTTPClose(request int32) int32

//go:wasmimport wasmatrix request_head
func RequestHead() int32

//go:wasmimport wasmatrix request_read
func RequestRead(to unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix request_trailers
func RequestTrailers() int32

//go:wasmimport wasmatrix response_begin
func ResponseBegin(status int32, header unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix response_write
func ResponseWrite(from unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix response_trailers
func ResponseTrailers(list unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix msg_publish
func MsgPublish(capability, subject string, message unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix msg_request
func MsgRequest(capability, subject string, message unsafe.Pointer, size uint32, timeout int64) int32

//go:wasmimport wasmatrix msg_reply
func MsgReply(answer unsafe.Pointer, size uint32) int32

//go:wasmimport wasmatrix msg_subscribe
func MsgSubscribe(capability, subject string, flags uint32) int32

//go:wasmimport wasmatrix msg_unsubscribe
func MsgUnsubscribe(subscription uint32) int32

//go:wasmimport wasmatrix msg_receive
func MsgReceive(subscription uint32, timeout int64) int32

//go:wasmimport wasmatrix msg_dropped
func MsgDropped() int32

//go:wasmimport wasmatrix tcp_connect
func TCPConnect(capability, address string) int32

//go:wasmimport wasmatrix tcp_status
func TCPStatus(descriptor int32) int32

//go:wasmimport wasmatrix queue_send
func QueueSend(capability, queue string, data unsafe.Pointer, size uint32, key string, delay, connection int64) int32

//go:wasmimport wasmatrix sql_dialect
func SQLDialect(capability, database string) int32

//go:wasmimport wasmatrix sql_run
func SQLRun(
	connection uint32, capability, database, statement string,
	args unsafe.Pointer, argsSize uint32, names unsafe.Pointer, namesSize, flags uint32, timeout int64,
) int32

//go:wasmimport wasmatrix sql_error_code
func SQLErrorCode() int32

//go:wasmimport wasmatrix sql_in_transaction
func SQLInTransaction(connection uint32) int32

//go:wasmimport wasmatrix sql_close
func SQLClose(connection uint32) int32
