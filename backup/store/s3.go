package store

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/internal/s3client"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// callTime is how long a call may make no progress.
	callTime = 20 * time.Second
	// deletesAtOnce is how many objects are deleted in parallel. Services disagree about the
	// checksum that a request with several objects needs.
	deletesAtOnce = 8
)

// bucket is a store in S3.
type bucket struct {
	client *s3client.Client
	name   string
	prefix string // without slashes at its ends
}

func openS3(name, prefix string, at *pb.BackupStorage) (Store, error) {
	if at.GetAccessKeyId() == "" || at.GetSecretAccessKey() == "" {
		return nil, fmt.Errorf("s3://%s needs an access key and its secret: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", name)
	}
	client, err := s3client.New(s3client.Config{
		Endpoint: at.GetEndpoint(), Region: at.GetRegion(),
		AccessKey: at.GetAccessKeyId(), Secret: at.GetSecretAccessKey(), SessionToken: at.GetSessionToken(),
	})
	if err != nil {
		return nil, err
	}
	return bucket{client, name, prefix}, nil
}

func (b bucket) In(dir string) Store { return b.in(dir) }

func (b bucket) in(dir string) bucket { return bucket{b.client, b.name, b.key(dir)} }

func (b bucket) URL() string {
	return strings.TrimSuffix((&url.URL{Scheme: "s3", Host: b.name, Path: "/" + b.prefix}).String(), "/")
}

func (b bucket) key(name string) string { return path.Join(b.prefix, name) }

// call makes a request that may carry size bytes, and repeats it while the service is busy.
func (b bucket) call(ctx context.Context, size int, request func(context.Context) error) error {
	return b.client.Patiently(ctx, func() error { return stall.Do(ctx, callTime+s3client.StoreTime(size), request) })
}

func (b bucket) Put(ctx context.Context, name string, content []byte) error {
	return b.explain("write", name, b.call(ctx, len(content), func(ctx context.Context) error {
		_, err := b.client.Client.PutObject(ctx, b.name, b.key(name), bytes.NewReader(content), int64(len(content)),
			minio.PutObjectOptions{SendContentMd5: true, DisableMultipart: true, DisableContentSha256: true})
		return err
	}))
}

func (b bucket) Get(ctx context.Context, name string) ([]byte, error) { return b.get(ctx, name, "") }

// get returns a version of an object, or the current one for "".
func (b bucket) get(ctx context.Context, name, versionID string) (content []byte, err error) {
	for range s3client.Attempts { // the client doesn't repeat a response that breaks off
		var began bool
		err = b.call(ctx, MaxObject, func(ctx context.Context) error {
			body, info, _, err := b.client.GetObject(ctx, b.name, b.key(name), minio.GetObjectOptions{VersionID: versionID})
			if began = err == nil; began {
				defer body.Close()
				content, err = readObject(body, info.Size)
			}
			return err
		})
		if err == nil || !began {
			break
		}
	}
	return content, b.explain("read", name, err)
}

// readObject reads an object whose size is negative if it is unknown.
func readObject(from io.Reader, size int64) ([]byte, error) {
	content := bytes.NewBuffer(make([]byte, 0, min(max(size, 0), MaxObject)+bytes.MinRead))
	n, err := content.ReadFrom(io.LimitReader(from, MaxObject+1))
	if n > MaxObject {
		return nil, fmt.Errorf("it has more than %d MiB, so it is no part of a backup", MaxObject>>20)
	}
	return content.Bytes(), err
}

func (b bucket) List(ctx context.Context, dir, after string) iter.Seq2[Object, error] {
	prefix := strings.TrimPrefix(b.key(dir)+"/", "/")
	if after != "" {
		after = prefix + after
	}
	return func(yield func(Object, error) bool) {
		for token := ""; ; {
			page, next, err := b.page(ctx, prefix, after, token)
			if err != nil {
				yield(Object{}, b.explain("list", dir, err))
				return
			}
			for _, o := range page {
				if !yield(o, nil) {
					return
				}
			}
			if token = next; token == "" {
				return
			}
		}
	}
}

// page returns a part of a list, and the token for the next one if there is one. A page may be
// short or empty without being the last.
func (b bucket) page(ctx context.Context, prefix, after, token string) (page []Object, next string, err error) {
	var result minio.ListBucketV2Result
	err = b.client.Patiently(ctx, func() (err error) {
		result, err = abandonable(ctx, s3client.Attempts*callTime, func() (minio.ListBucketV2Result, error) {
			return b.client.ListObjectsV2(b.name, prefix, after, token, "/", 0)
		})
		return err
	})
	if err != nil {
		return nil, "", err
	}
	for _, o := range result.Contents {
		page = append(page, Object{Name: strings.TrimPrefix(o.Key, prefix), Size: o.Size})
	}
	for _, d := range result.CommonPrefixes {
		page = append(page, Object{Name: strings.TrimSuffix(strings.TrimPrefix(d.Prefix, prefix), "/"), Dir: true})
	}
	slices.SortFunc(page, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	if result.IsTruncated {
		next = result.NextContinuationToken // the client checks that there is one
	}
	return page, next, nil
}

func (b bucket) Delete(ctx context.Context, names ...string) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(deletesAtOnce)
	for _, name := range names {
		all.Go(func() error {
			return b.explain("delete", name, b.call(ctx, 0, func(ctx context.Context) error {
				return b.client.RemoveObject(ctx, b.name, b.key(name), minio.RemoveObjectOptions{})
			}))
		})
	}
	return all.Wait()
}

// explain adds to an error what was being done, and what usually causes it.
func (b bucket) explain(verb, name string, err error) error {
	if err == nil {
		return nil
	}
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		err = ErrMissing
	} else {
		err = b.client.Explain(b.name, err)
	}
	return fmt.Errorf("%s %s: %w", verb, b.In(name).URL(), err)
}
