package replica

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/s3client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/s3"
)

// s3Patience is how long S3 may be silent while no guest waits for it.
const s3Patience = 15 * time.Second

// S3 is a place for contents.
type S3 struct {
	Client         *s3client.Client
	Bucket, Prefix string
}

// folders returns a store whose buckets are the folders below the prefix.
func (s S3) folders(timeout time.Duration, log *slog.Logger) *s3.Store {
	return s3.On(s.Client, capability.S3Bucket{Name: s.Bucket, Prefix: strings.Trim(s.Prefix, "/")}, timeout, log)
}

// nameOf returns the whole name of an object.
func (s S3) nameOf(folder, key string) string {
	return path.Join(strings.Trim(s.Prefix, "/"), folder, key)
}

// Probe returns an error unless an object can be written, read in part, listed and deleted.
func (s S3) Probe(ctx context.Context) (err error) {
	const folder = "probe"
	store, key := s.folders(s3Patience, slog.New(slog.DiscardHandler)), rand.Text()
	if _, err := store.Put(ctx, folder, key, strings.NewReader(key), capability.PutOptions{}); err != nil {
		return fmt.Errorf("write a test object: %w", err)
	}
	defer func() {
		if _, failed := store.Delete(ctx, folder, key, ""); failed != nil {
			err = cmp.Or(err, fmt.Errorf("delete a test object: %w", failed))
		}
	}()
	if _, _, err := store.List(ctx, folder, key, "", 1); err != nil {
		return fmt.Errorf("list a test object: %w", err)
	}
	body, err := store.Range(ctx, folder, key, 1, 8)
	if err != nil {
		return fmt.Errorf("read a test object: %w", err)
	}
	defer body.Close()
	if got, err := io.ReadAll(body); string(got) != key[1:9] {
		return fmt.Errorf("read a test object: %w", cmp.Or(err, errors.New("the server has sent other bytes")))
	}
	return nil
}

func (e *Engine) connect(ctx context.Context, location string, timeout time.Duration) (*s3.Store, error) {
	at, err := e.cfg.Connect(ctx, location)
	if err != nil {
		return nil, capability.Errorf(capability.Unavailable, "connect to %s: %w", location, err)
	}
	return at.folders(timeout, e.cfg.Log), nil
}

// InS3 reports whether the disks are only a cache, as far as this node knows.
func (e *Engine) InS3() bool {
	if c, err := readCatalog(e.cfg.Keys.Peek); err == nil {
		return c.GetState() == stateS3
	}
	location, _ := e.cfg.Wish()
	return location != ""
}

// Status says where the contents are.
func (e *Engine) Status(ctx context.Context) (*pb.BlobContentsStatus, error) {
	if len(e.holders()) > 0 {
		resp, err := e.ask(ctx, capability.DefaultTimeout, &request{Operation: opStatus})
		return resp.GetStatus(), err
	}
	return &pb.BlobContentsStatus{State: stateDisks}, nil
}

// CheckReturn returns an error if the contents can't return to the disks.
func (e *Engine) CheckReturn(ctx context.Context) error {
	if status, err := e.Status(ctx); err != nil || status.GetState() != stateS3 {
		return err
	}
	if err := e.fetchOnVoters(ctx, &pb.FetchBlobContentsRequest{CheckRoom: true}); err != nil {
		return fmt.Errorf("the contents can't return to the disks: %w", err)
	}
	return nil
}

// fetchOnVoters returns an error unless the request succeeds on each voter.
func (e *Engine) fetchOnVoters(ctx context.Context, req *pb.FetchBlobContentsRequest) error {
	var asked errgroup.Group
	for _, h := range e.holders() {
		if !h.votes {
			continue
		}
		asked.Go(func() error {
			err := e.whileAlive(ctx, h.Node, func(ctx context.Context, client pb.BlobReplicaServiceClient) error {
				_, err := client.FetchBlobContents(ctx, req)
				return err
			})
			if err != nil {
				return fmt.Errorf("node %s: %w", h.Name, err)
			}
			return nil
		})
	}
	return asked.Wait()
}

// fetchContents makes a pass, and returns an error unless its result is what a request wants.
func (e *Engine) fetchContents(ctx context.Context, req *pb.FetchBlobContentsRequest) error {
	for {
		switch r, err := e.keeper.pass(ctx); {
		case err != nil:
			return err
		case req.GetCheckRoom():
			if err := e.cache.evict(ctx, 0); err != nil { // counts the cache
				return err
			}
			if err := e.cfg.Fits(r.inS3); err != nil {
				return blob.ToWire(capability.Errorf(capability.Exhausted, "%w", err))
			}
			return nil
		case r.unfetched.count > 0:
			return errors.New(r.unfetched.first)
		case !req.GetLeaveS3():
			return nil
		case r.lost.count > 0:
			return fmt.Errorf("it finds no good copy of %s; fetch it from a backup with `wasmatrix operator repair`, "+
				"store it again, or delete it", r.lost.first)
		case r.formerErr != nil:
			return r.formerErr
		case !r.formerLeft:
			return e.verifyReturn(ctx)
		}
	}
}

// verifyReturn reads all files once, while S3 can still replace a damaged one.
func (e *Engine) verifyReturn(ctx context.Context) error {
	c, err := readCatalog(e.cfg.Keys.Peek)
	if err != nil || e.verified.Load() == c.revision {
		return err
	}
	found, err := e.Verify(ctx, damage.Now)
	for _, f := range found {
		if f.State != damage.Healed {
			return fmt.Errorf("%s: %s", f.Part, f.Cause)
		}
	}
	if err == nil {
		e.verified.Store(c.revision)
	}
	return err
}
