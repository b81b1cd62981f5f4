//go:build !wasip1

package abi

import "unsafe"

// BlobHost is the part of a [Host] for blobs.
type BlobHost interface {
	BlobHead(capability, bucket, key string) Answer
	BlobGet(capability, bucket, key string, offset, length int64, ifMatch string) Answer
	BlobRead(reader int32, to []byte) Answer
	BlobPut(capability, bucket, key, contentType string, metadata []byte, ifMatch string, flags uint32) Answer
	BlobWrite(writer int32, data []byte) Answer
	BlobCommit(writer int32) Answer
	BlobClose(handle int32)
	BlobDelete(capability, bucket, key, ifMatch string) Answer
	BlobList(capability, bucket, prefix, after string, limit int32) Answer
	BlobReference(capability, bucket, key string) Answer
	BlobSign(capability, bucket, key, method, route, contentType string, expires, maxSize int64, flags uint32) Answer
}

// BlobHead is blob_head.
func BlobHead(capability, bucket, key string) int32 {
	return call(func(h Host) Answer { return h.BlobHead(capability, bucket, key) })
}

// BlobGet is blob_get.
func BlobGet(capability, bucket, key string, offset, length int64, ifMatch string) int32 {
	return call(func(h Host) Answer { return h.BlobGet(capability, bucket, key, offset, length, ifMatch) })
}

// BlobRead is blob_read.
func BlobRead(reader int32, to unsafe.Pointer, size uint32) int32 {
	return call(func(h Host) Answer { return h.BlobRead(reader, bytesAt(to, size)) })
}

// BlobPut is blob_put.
func BlobPut(capability, bucket, key, contentType string, metadata unsafe.Pointer, n uint32, ifMatch string, flags uint32) int32 {
	return call(func(h Host) Answer {
		return h.BlobPut(capability, bucket, key, contentType, bytesAt(metadata, n), ifMatch, flags)
	})
}

// BlobWrite is blob_write.
func BlobWrite(writer int32, from unsafe.Pointer, size uint32) int32 {
	return call(func(h Host) Answer { return h.BlobWrite(writer, bytesAt(from, size)) })
}

// BlobCommit is blob_commit.
func BlobCommit(writer int32) int32 { return call(func(h Host) Answer { return h.BlobCommit(writer) }) }

// BlobClose is blob_close.
func BlobClose(handle int32) int32 {
	if h := current.Load(); h != nil {
		h.BlobClose(handle)
	}
	return 0
}

// BlobDelete is blob_delete.
func BlobDelete(capability, bucket, key, ifMatch string) int32 {
	return call(func(h Host) Answer { return h.BlobDelete(capability, bucket, key, ifMatch) })
}

// BlobList is blob_list.
func BlobList(capability, bucket, prefix, after string, limit int32) int32 {
	return call(func(h Host) Answer { return h.BlobList(capability, bucket, prefix, after, limit) })
}

// BlobReference is blob_reference.
func BlobReference(capability, bucket, key string) int32 {
	return call(func(h Host) Answer { return h.BlobReference(capability, bucket, key) })
}

// BlobSign is blob_sign.
func BlobSign(capability, bucket, key, method, route, contentType string, expires, maxSize int64, flags uint32) int32 {
	return call(func(h Host) Answer {
		return h.BlobSign(capability, bucket, key, method, route, contentType, expires, maxSize, flags)
	})
}
