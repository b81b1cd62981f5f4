package preview2

import (
	"context"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
	blobs "github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// blobCapability is the provider that wasi:blobstore uses, as it has no name for it.
const blobCapability = "blob"

const (
	blobStore       = "wasi:blobstore/blobstore#"
	containerMethod = "wasi:blobstore/container#[method]container."
	namesMethod     = "wasi:blobstore/container#[method]stream-object-names."
)

// container is a bucket of blobs. Buckets exist as soon as a grant allows them.
type container struct{ bucket string }

// objectNames lists the keys of a bucket.
type objectNames struct{ bucket, after string }

var blobStoreFunctions = world.Functions{
	blobStore + "get-container":    getContainer,
	blobStore + "create-container": getContainer,
	blobStore + "container-exists": func(c world.Call) {
		_, err := findBucket(c, c.Arg(0))
		blobResult(c, err, func(to abi.Slot) { to.SetBool(true) })
	},
	blobStore + "delete-container": func(c world.Call) {
		bucket, err := findBucket(c, c.Arg(0))
		if err == nil {
			err = clearBucket(c, bucket)
		}
		blobResult(c, err, nil)
	},
	blobStore + "copy-object": copyObject(capability.ReadKey),
	blobStore + "move-object": copyObject(capability.ReadKey | capability.DeleteKey),

	containerMethod + "name": func(c world.Call) { c.Result().SetCase(abi.OK).SetText(containerOf(c).bucket) },
	containerMethod + "info": func(c world.Call) {
		bucket, to := containerOf(c).bucket, c.Result().SetCase(abi.OK)
		to.Field(0).SetText(bucket)
		to.Field(1).SetUint(0) // nothing has created it
	},
	containerMethod + "has-object": func(c world.Call) {
		_, err := headBlob(c, objectOf(c))
		exists := err == nil
		if !exists && capability.FromError(err).Status == capability.NotFound {
			err = nil
		}
		blobResult(c, err, func(to abi.Slot) { to.SetBool(exists) })
	},
	containerMethod + "object-info": func(c world.Call) {
		n := objectOf(c)
		info, err := headBlob(c, n)
		blobResult(c, err, func(to abi.Slot) {
			to.Field(0).SetText(n.Key)
			to.Field(1).SetText(n.Bucket)
			to.Field(2).SetUint(uint64(info.Modified.Unix()))
			to.Field(3).SetUint(uint64(info.Size))
		})
	},
	containerMethod + "get-data":      getData,
	containerMethod + "write-data":    writeData,
	containerMethod + "delete-object": func(c world.Call) { blobResult(c, deleteBlob(c, objectOf(c), ""), nil) },
	containerMethod + "delete-objects": func(c world.Call) {
		bucket, keys := containerOf(c).bucket, c.Arg(1).Items()
		var err error
		for i := 0; i < keys.Len() && err == nil; i++ {
			err = deleteBlob(c, blobName(bucket, keys.At(i).Text(world.MaxText)), "")
		}
		blobResult(c, err, nil)
	},
	containerMethod + "clear": func(c world.Call) { blobResult(c, clearBucket(c, containerOf(c).bucket), nil) },
	containerMethod + "list-objects": func(c world.Call) {
		names := &objectNames{bucket: containerOf(c).bucket}
		c.Result().SetCase(abi.OK).SetObject(names)
	},

	namesMethod + "read-stream-object-names": func(c world.Call) {
		page, more, err := c.Arg(0).Object().(*objectNames).next(c, c.Arg(1).Uint())
		blobResult(c, err, func(to abi.Slot) {
			keys := to.Field(0).SetLen(len(page))
			for i, info := range page {
				keys.At(i).SetText(info.Key)
			}
			to.Field(1).SetBool(!more)
		})
	},
	namesMethod + "skip-stream-object-names": func(c world.Call) {
		names, most := c.Arg(0).Object().(*objectNames), c.Arg(1).Uint()
		var skipped uint64
		var err error
		more := true
		for more && err == nil && skipped < most {
			var page []capability.BlobInfo
			page, more, err = names.next(c, most-skipped)
			skipped += uint64(len(page))
		}
		blobResult(c, err, func(to abi.Slot) {
			to.Field(0).SetUint(skipped)
			to.Field(1).SetBool(!more)
		})
	},
}

// blobResult returns the result of an operation. set writes its value, and may be nil.
func blobResult(c world.Call, err error, set func(abi.Slot)) {
	c.Return(err, func(to abi.Slot, err error) { to.SetText(capability.FromError(err).Message) }, set)
}

func blobName(bucket, key string) blobs.Name {
	return blobs.Name{CapabilityID: blobCapability, Bucket: bucket, Key: key}
}

func containerOf(c world.Call) *container { return c.Arg(0).Object().(*container) }

// objectOf returns the blob that the first two arguments of a container's method name.
func objectOf(c world.Call) blobs.Name { return blobName(containerOf(c).bucket, keyOf(c, 1)) }

// findBucket returns the bucket for the name of a container, if the grant allows it.
func findBucket(c world.Call, name abi.Value) (bucket string, err error) {
	if bucket = name.Text(world.MaxText); bucket == "default" {
		bucket = ""
	}
	err = c.Ask(func(s *capability.Session) (err error) {
		bucket, err = s.CheckBlobs(c.Context, blobCapability, 0, bucket)
		return err
	})
	return bucket, err
}

func getContainer(c world.Call) {
	bucket, err := findBucket(c, c.Arg(0))
	blobResult(c, err, func(to abi.Slot) { to.SetObject(&container{bucket}) })
}

func headBlob(c world.Call, n blobs.Name) (info capability.BlobInfo, err error) {
	err = c.Ask(func(s *capability.Session) (err error) {
		info, err = s.Blobs(blobCapability).Head(c.Context, n.Bucket, n.Key)
		return err
	})
	return info, err
}

func deleteBlob(c world.Call, n blobs.Name, ifMatch string) error {
	return c.Ask(func(s *capability.Session) error {
		_, err := s.Blobs(blobCapability).Delete(c.Context, n.Bucket, n.Key, ifMatch)
		return err
	})
}

func clearBucket(c world.Call, bucket string) error {
	for names := (&objectNames{bucket: bucket}); ; {
		page, more, err := names.next(c, capability.MaxList)
		for i := 0; i < len(page) && err == nil; i++ {
			err = deleteBlob(c, blobName(bucket, page[i].Key), "")
		}
		if err != nil || !more {
			return err
		}
	}
}

// next returns up to one page of further blobs, and whether there may be more.
func (o *objectNames) next(c world.Call, most uint64) (page []capability.BlobInfo, more bool, err error) {
	if most == 0 {
		return nil, true, nil
	}
	err = c.Ask(func(s *capability.Session) (err error) {
		page, more, err = s.Blobs(blobCapability).List(c.Context, o.bucket, "", o.after, int(min(most, capability.MaxList)))
		return err
	})
	if len(page) > 0 {
		o.after = page[len(page)-1].Key
	}
	return page, more, err
}

// copyObject returns a function that copies a blob, and does something with its source.
func copyObject(does capability.Key) func(world.Call) {
	return func(c world.Call) {
		from, to := blobName("", c.Arg(0).Field(1).Text(world.MaxText)), blobName("", c.Arg(1).Field(1).Text(world.MaxText))
		var err error
		if from.Bucket, err = findBucket(c, c.Arg(0).Field(0)); err == nil {
			to.Bucket, err = findBucket(c, c.Arg(1).Field(0))
		}
		var etag string
		if err == nil {
			err = c.Ask(func(s *capability.Session) (err error) {
				if err = from.Check(c.Context, s, does); err == nil {
					etag, err = copyBlob(c.Context, s, from, to)
				}
				return err
			})
		}
		if err == nil && does&capability.DeleteKey != 0 && from != to {
			err = deleteBlob(c, from, etag)
		}
		blobResult(c, err, nil)
	}
}

// copyBlob returns the ETag of the source that it has copied.
func copyBlob(ctx context.Context, s *capability.Session, from, to blobs.Name) (string, error) {
	source, err := blobs.Open(ctx, s, from)
	if err != nil {
		return "", err
	}
	defer source.Close()
	o := capability.PutOptions{ContentType: source.ContentType, Metadata: source.Metadata, Size: &source.Size}
	_, err = s.Blobs(blobCapability).Put(ctx, to.Bucket, to.Key, source, o)
	return source.ETag, err
}
