package data

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// A range ends when it has reached one of these limits, so it fits into a request.
	rangeKeys  = 1000
	rangeBytes = 1 << 20
	// writesAtOnce is how many keys are restored in parallel. Raft writes them with one sync.
	writesAtOnce = 256

	// While a bucket is being restored, a key in this bucket says from which backup. No guest can
	// reach it, because that is not a valid id of a provider.
	marksProvider = "wasmatrix:restore"
	marksBucket   = "unfinished"
)

var unlimited = capability.Quota{Provider: math.MaxInt64, Bucket: math.MaxInt64}

// ExportKeys implements the RPC.
func (s *Service) ExportKeys(req *pb.ExportKeysRequest, stream grpc.ServerStreamingServer[pb.ExportKeysResponse]) error {
	return s.serve(stream.Context(), s.keys, work{
		here:      func() error { return s.exportKeys(req.GetAt(), stream) },
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) error {
			from, err := next.ExportKeys(ctx, req)
			if err != nil {
				return err
			}
			return relay(from, stream)
		},
	})
}

// exportKeys copies the keys to a file before it sends them. While the store is being read, it
// keeps the blocks that writes replace, and that must not depend on the speed of a client.
func (s *Service) exportKeys(at *timestamppb.Timestamp, stream grpc.ServerStreamingServer[pb.ExportKeysResponse]) error {
	spool, err := os.CreateTemp(s.cfg.DataDir, "export-")
	if err == nil {
		defer spool.Close()
		err = os.Remove(spool.Name())
	}
	if err == nil {
		err = s.writeRanges(stream.Context(), at, spool)
	}
	if err != nil {
		return fmt.Errorf("copy the keys on node %s: %w", s.cfg.NodeName, err)
	}
	for from := bufio.NewReader(io.NewSectionReader(spool, 0, math.MaxInt64)); ; {
		r := &pb.KeyRange{}
		err := protodelim.UnmarshalFrom(from, r)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = stream.Send(&pb.ExportKeysResponse{Range: r})
		}
		if err != nil {
			return err
		}
	}
}

// writeRanges writes all keys as KeyRange messages.
func (s *Service) writeRanges(ctx context.Context, at *timestamppb.Timestamp, to io.Writer) error {
	var (
		r    *pb.KeyRange
		size int
	)
	write := func(last bool) (err error) {
		if r != nil {
			r.Last = last
			_, err = protodelim.MarshalTo(to, r)
		}
		return err
	}
	err := s.export(ctx, at, func(providerID, bucket, key string, value []byte, expires time.Time) (err error) {
		switch {
		case providerID == marksProvider, providerID == capability.BlobCatalog,
			at == nil && strings.HasPrefix(providerID, capability.BlobNames):
			return nil
		case providerID != r.GetBucket().GetProviderId() || bucket != r.GetBucket().GetName():
			err = write(true)
			r, size = &pb.KeyRange{Bucket: &pb.Bucket{ProviderId: providerID, Name: bucket}}, 0
		case len(r.GetKeys()) == rangeKeys || size >= rangeBytes:
			err = write(false)
			r, size = &pb.KeyRange{Bucket: r.GetBucket(), After: lastKey(r)}, 0
		}
		k := &pb.StoredKey{Key: key, Value: slices.Clone(value)}
		if !expires.IsZero() {
			k.ExpiresAt = timestamppb.New(expires)
		}
		r.Keys, size = append(r.Keys, k), size+len(key)+len(value)
		return err
	})
	if err != nil {
		return err
	}
	return write(true)
}

// lastKey returns where a range ends.
func lastKey(r *pb.KeyRange) string {
	if keys := r.GetKeys(); len(keys) > 0 {
		return keys[len(keys)-1].GetKey()
	}
	return r.GetAfter()
}

// CheckBuckets implements the RPC.
func (s *Service) CheckBuckets(ctx context.Context, req *pb.CheckBucketsRequest) (resp *pb.CheckBucketsResponse, _ error) {
	resp = &pb.CheckBucketsResponse{}
	err := s.serve(ctx, s.keys, work{
		here: func() error {
			for _, b := range req.GetBuckets() {
				used, err := s.inUse(ctx, b, req.GetBackupId())
				if err != nil {
					return err
				}
				if used {
					resp.InUse = append(resp.InUse, b)
				}
			}
			return nil
		},
		unfounded: nothing,
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.CheckBuckets(ctx, req)
			return err
		},
	})
	return resp, err
}

// inUse reports whether a bucket has keys of guests. The cluster's own buckets, such as that of its
// certificates, fill by themselves on new hosts. They get the keys that they lack.
func (s *Service) inUse(ctx context.Context, b *pb.Bucket, backupID string) (bool, error) {
	if !fact.ValidName(b.GetProviderId()) {
		return false, nil
	}
	keys, _, err := s.cfg.Keys.Store(b.GetProviderId(), unlimited).List(ctx, b.GetName(), "", "", 1)
	if err != nil || len(keys) == 0 {
		return false, err
	}
	mark, err := s.marks().Get(ctx, marksBucket, markOf(b))
	if err != nil && capability.FromError(err).Status == capability.NotFound {
		return true, nil
	}
	return string(mark.Value) != backupID, err
}

func (s *Service) marks() capability.KV { return s.cfg.Keys.Store(marksProvider, unlimited) }

func markOf(b *pb.Bucket) string { return b.GetProviderId() + "/" + b.GetName() }

// RestoreKeys implements the RPC. It uses the commands of guests, which replicas of all versions
// know.
func (s *Service) RestoreKeys(ctx context.Context, req *pb.RestoreKeysRequest) (resp *pb.RestoreKeysResponse, _ error) {
	if err := validRange(req.GetRange()); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "restore the keys of %q: %w", markOf(req.GetRange().GetBucket()), err)
	}
	resp = &pb.RestoreKeysResponse{}
	if req.GetRange().GetBucket().GetProviderId() == capability.BlobCatalog { // it describes the objects of one cluster
		return resp, nil
	}
	err := s.serve(ctx, s.keys, work{
		here: func() (err error) {
			resp.Expired, err = s.restoreKeys(ctx, req)
			return err
		},
		there: func(ctx context.Context, next pb.DataServiceClient) (err error) {
			resp, err = next.RestoreKeys(ctx, req)
			return err
		},
	})
	return resp, err
}

// maxName is the most bytes that the log has for the id of a provider or the name of a bucket.
const maxName = 255

func validRange(r *pb.KeyRange) error {
	for _, name := range []string{r.GetBucket().GetProviderId(), r.GetBucket().GetName()} {
		if name == "" || len(name) > maxName {
			return fmt.Errorf("provider and bucket need names of 1 to %d bytes", maxName)
		}
	}
	if strings.HasPrefix(r.GetBucket().GetProviderId(), capability.BlobNames) {
		return errors.New("they are the names of blobs; restore them with a later version of the command line")
	}
	previous := r.GetAfter()
	for _, k := range r.GetKeys() {
		switch err := capability.ValidateKey(k.GetKey()); {
		case err != nil:
			return err
		case k.GetKey() <= previous:
			return errors.New("the keys are not sorted")
		case len(k.GetValue()) > capability.MaxValue:
			return fmt.Errorf("a value has %d bytes; the limit is %d", len(k.GetValue()), capability.MaxValue)
		}
		previous = k.GetKey()
	}
	return nil
}

func (s *Service) restoreKeys(ctx context.Context, req *pb.RestoreKeysRequest) (expired uint32, err error) {
	r, b := req.GetRange(), req.GetRange().GetBucket()
	if r.GetAfter() == "" && !req.GetOverwrite() {
		if _, err := s.marks().Set(ctx, marksBucket, markOf(b), []byte(req.GetBackupId()), capability.SetOptions{}); err != nil {
			return 0, err
		}
	}
	store, now := s.cfg.Keys.Store(b.GetProviderId(), unlimited), time.Now()
	live := slices.DeleteFunc(slices.Clone(r.GetKeys()), func(k *pb.StoredKey) bool {
		return k.GetExpiresAt() != nil && !k.GetExpiresAt().AsTime().After(now)
	})
	if req.GetOverwrite() {
		err = deleteOthers(ctx, store, r, live)
	}
	if err == nil {
		err = inParallel(ctx, live, func(ctx context.Context, k *pb.StoredKey) error {
			return put(ctx, store, b.GetName(), k, req.GetOverwrite())
		})
	}
	if err == nil && r.GetLast() {
		_, err = s.marks().Delete(ctx, marksBucket, markOf(b), nil)
	}
	return uint32(len(r.GetKeys()) - len(live)), err
}

func put(ctx context.Context, store capability.KV, bucket string, k *pb.StoredKey, overwrite bool) error {
	var o capability.SetOptions
	if at := k.GetExpiresAt(); at != nil {
		o.TTL = max(time.Until(at.AsTime()), 1) // 0 would mean never
	}
	if !overwrite {
		o.IfRevision = new(uint64)
	}
	_, err := store.Set(ctx, bucket, k.GetKey(), k.GetValue(), o)
	if err != nil && capability.FromError(err).Status == capability.Conflict {
		return nil
	}
	return err
}

// deleteOthers deletes all keys in a range, except for some sorted ones.
func deleteOthers(ctx context.Context, store capability.KV, r *pb.KeyRange, except []*pb.StoredKey) error {
	bucket, end := r.GetBucket().GetName(), lastKey(r)
	for after := r.GetAfter(); ; {
		keys, more, err := store.List(ctx, bucket, "", after, capability.MaxList)
		if err != nil || len(keys) == 0 {
			return err
		}
		after = keys[len(keys)-1]
		keys = slices.DeleteFunc(keys, func(key string) bool {
			_, stays := slices.BinarySearchFunc(except, key, func(k *pb.StoredKey, key string) int {
				return strings.Compare(k.GetKey(), key)
			})
			return stays || key > end && !r.GetLast()
		})
		err = inParallel(ctx, keys, func(ctx context.Context, key string) error {
			_, err := store.Delete(ctx, bucket, key, nil)
			return err
		})
		if err != nil || !more || after >= end && !r.GetLast() {
			return err
		}
	}
}

func inParallel[T any](ctx context.Context, all []T, write func(context.Context, T) error) error {
	writes, ctx := errgroup.WithContext(ctx)
	writes.SetLimit(writesAtOnce)
	for _, one := range all {
		writes.Go(func() error { return write(ctx, one) })
	}
	return writes.Wait()
}
