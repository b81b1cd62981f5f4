//go:build !wasip1

package abi

import "unsafe"

// On other platforms, the functions call the [Host] of a unit test, or else fail.

func bytesAt(at unsafe.Pointer, size uint32) []byte {
	return unsafe.Slice((*byte)(at), size) //nolint:gosec // the SDK passes its own slices
}

// ResultLen is result_len.
func ResultLen() int32 { return int32(len(last.Result)) }

// ResultRead is result_read.
func ResultRead(to unsafe.Pointer, from, size uint32) int32 {
	return int32(copy(bytesAt(to, size), last.Result[from:]))
}

// ResultNumber is result_number.
func ResultNumber() int64 { return last.Number }

// KVGet is kv_get.
func KVGet(capability, bucket, key string) int32 {
	return call(func(h Host) Answer { return h.KVGet(capability, bucket, key) })
}

// KVExists is kv_exists.
func KVExists(capability, bucket, key string) int32 {
	return call(func(h Host) Answer { return h.KVExists(capability, bucket, key) })
}

// KVSet is kv_set.
func KVSet(capability, bucket, key string, value unsafe.Pointer, size uint32, ttl, ifRevision int64) int32 {
	return call(func(h Host) Answer { return h.KVSet(capability, bucket, key, bytesAt(value, size), ttl, ifRevision) })
}

// KVDelete is kv_delete.
func KVDelete(capability, bucket, key string, ifRevision int64) int32 {
	return call(func(h Host) Answer { return h.KVDelete(capability, bucket, key, ifRevision) })
}

// KVIncrement is kv_increment.
func KVIncrement(capability, bucket, key string, by int64) int32 {
	return call(func(h Host) Answer { return h.KVIncrement(capability, bucket, key, by) })
}

// KVList is kv_list.
func KVList(capability, bucket, prefix, after string, limit int32) int32 {
	return call(func(h Host) Answer { return h.KVList(capability, bucket, prefix, after, limit) })
}

// MsgPublish is msg_publish.
func MsgPublish(capability, subject string, message unsafe.Pointer, size uint32) int32 {
	return call(func(h Host) Answer { return h.MsgPublish(capability, subject, bytesAt(message, size)) })
}

// MsgRequest is msg_request.
func MsgRequest(capability, subject string, message unsafe.Pointer, size uint32, timeout int64) int32 {
	return call(func(h Host) Answer { return h.MsgRequest(capability, subject, bytesAt(message, size), timeout) })
}

// MsgReply is msg_reply.
func MsgReply(answer unsafe.Pointer, size uint32) int32 {
	return call(func(h Host) Answer { return h.MsgReply(bytesAt(answer, size)) })
}

// MsgSubscribe is msg_subscribe.
func MsgSubscribe(capability, subject string, flags uint32) int32 {
	return call(func(h Host) Answer { return h.MsgSubscribe(capability, subject, flags) })
}

// MsgUnsubscribe is msg_unsubscribe.
func MsgUnsubscribe(subscription uint32) int32 {
	return call(func(h Host) Answer { return h.MsgUnsubscribe(subscription) })
}

// MsgReceive is msg_receive.
func MsgReceive(subscription uint32, timeout int64) int32 {
	return call(func(h Host) Answer { return h.MsgReceive(subscription, timeout) })
}

// MsgDropped is msg_dropped.
func MsgDropped() int32 { return call(Host.MsgDropped) }

// SQLDialect is sql_dialect.
func SQLDialect(capability, database string) int32 {
	return call(func(h Host) Answer { return h.SQLDialect(capability, database) })
}

// SQLRun is sql_run.
func SQLRun(
	connection uint32, capability, database, statement string,
	args unsafe.Pointer, argsSize uint32, names unsafe.Pointer, namesSize, flags uint32, timeout int64,
) int32 {
	return call(func(h Host) Answer {
		return h.SQLRun(connection, capability, database, statement, bytesAt(args, argsSize), bytesAt(names, namesSize), flags, timeout)
	})
}

// SQLErrorCode is sql_error_code.
func SQLErrorCode() int32 {
	last.Result = []byte(last.Code)
	return ResultLen()
}

// SQLInTransaction is sql_in_transaction.
func SQLInTransaction(connection uint32) int32 {
	if h := current.Load(); h != nil && h.SQLInTransaction(connection) {
		return 1
	}
	return 0
}

// SQLClose is sql_close.
func SQLClose(connection uint32) int32 {
	if h := current.Load(); h != nil {
		h.SQLClose(connection)
	}
	return 0
}

// QueueSend is queue_send.
func QueueSend(capability, queue string, data unsafe.Pointer, size uint32, key string, delay, connection int64) int32 {
	return call(func(h Host) Answer {
		return h.QueueSend(capability, queue, bytesAt(data, size), key, delay, connection)
	})
}

// HTTPOpen is http_open.
func HTTPOpen(_, _, _ string, _ unsafe.Pointer, _ uint32, _, _ int64) int32 { return unavailable() }

// HTTPOptions is http_options.
func HTTPOptions(_, _ int32, _, _, _ int64) int32 { return unavailable() }

// HTTPWrite is http_write.
func HTTPWrite(_ int32, _ unsafe.Pointer, _ uint32) int32 { return unavailable() }

// HTTPWriteTrailers is http_write_trailers.
func HTTPWriteTrailers(_ int32, _ unsafe.Pointer, _ uint32) int32 { return unavailable() }

// HTTPSend is http_send.
func HTTPSend(_ int32) int32 { return unavailable() }

// HTTPRead is http_read.
func HTTPRead(_ int32, _ unsafe.Pointer, _ uint32) int32 { return unavailable() }

// HTTPReadTrailers is http_read_trailers.
func HTTPReadTrailers(_ int32) int32 { return unavailable() }

// HTTPClose is http_close.
func HTTPClose(_ int32) int32 { return 0 }

// RequestHead is request_head.
func RequestHead() int32 { return unavailable() }

// RequestRead is request_read.
func RequestRead(_ unsafe.Pointer, _ uint32) int32 { return unavailable() }

// RequestTrailers is request_trailers.
func RequestTrailers() int32 { return unavailable() }

// ResponseBegin is response_begin.
func ResponseBegin(_ int32, _ unsafe.Pointer, _ uint32) int32 { return unavailable() }

// ResponseWrite is response_write.
func ResponseWrite(_ unsafe.Pointer, _ uint32) int32 { return unavailable() }

// ResponseTrailers is response_trailers.
func ResponseTrailers(_ unsafe.Pointer, _ uint32) int32 { return unavailable() }

// TCPConnect is tcp_connect.
func TCPConnect(_, _ string) int32 { return unavailable() }

// TCPStatus is tcp_status.
func TCPStatus(_ int32) int32 { return unavailable() }
