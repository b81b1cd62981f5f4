package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// images opens the packed files of instances. All instances with the same files share them.
type images struct {
	store *modulestore.Store

	mu   sync.Mutex // guards open and the users of each
	open map[modulestore.Hash]*image
}

type image struct {
	hash  modulestore.Hash
	users int

	load sync.Once
	file *os.File
	*files.Image
	err error
}

// acquire opens packed files that are in the store. The caller must release them.
func (s *images) acquire(hash modulestore.Hash) (*image, error) {
	s.mu.Lock()
	i := s.open[hash]
	if i == nil {
		i = &image{hash: hash}
		s.open[hash] = i
	}
	i.users++
	s.mu.Unlock()
	i.load.Do(func() {
		var size int64
		if i.file, size, i.err = s.store.OpenVerified(hash); i.err != nil {
			return
		}
		if i.Image, i.err = files.Open(i.file, size); i.err != nil {
			i.err = rpc.Errorf(rpc.InvalidRequest, "files %s: %w: pack them with wasmatrix run --files", hash.Short(), i.err)
		}
	})
	if i.err != nil {
		s.mu.Lock()
		if s.open[hash] == i { // the next caller tries again
			delete(s.open, hash)
		}
		s.mu.Unlock()
		s.release([]*image{i})
		return nil, i.err
	}
	return i, nil
}

func (s *images) release(all []*image) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, i := range all {
		if i.users--; i.users > 0 {
			continue
		}
		if s.open[i.hash] == i {
			delete(s.open, i.hash)
		}
		if i.file != nil {
			_ = i.file.Close() // it was only read
		}
	}
}

// openFiles fetches and opens the instance's files, unless it has them already.
func (ms *modules) openFiles(ctx context.Context, i *instance) error {
	spec := i.rec.Load().GetSpec()
	mounts := spec.GetFiles()
	if fact.TraitsOf(spec).Files {
		mounts = []*pb.FileMount{{FilesHash: spec.GetModuleHash()}}
	}
	for _, mount := range mounts[min(len(i.images), len(mounts)):] {
		if err := ms.openImage(ctx, i, modulestore.Hash(mount.GetFilesHash())); err != nil {
			return err
		}
	}
	if fact.TraitsOf(spec).Files {
		ms.openEarlierFiles(ctx, i)
	}
	return i.openAssets()
}

// openImage fetches and opens packed files, and adds them to those of an instance.
func (ms *modules) openImage(ctx context.Context, i *instance, hash modulestore.Hash) error {
	opened, err := ms.fetchImage(ctx, hash, i.order.sources)
	if err == nil {
		i.images = append(i.images, opened)
	}
	return err
}

// fetchImage fetches and opens packed files. The caller must release them.
func (ms *modules) fetchImage(ctx context.Context, hash modulestore.Hash, sources []*pb.ModuleSource) (*image, error) {
	defer ms.keeper.use(hash)() // an open file can be deleted
	err := ms.fetcher.fetch(ctx, hash, sources)
	var opened *image
	if err == nil {
		opened, err = ms.images.acquire(hash)
	}
	if errors.Is(err, modulestore.ErrNotFound) {
		return nil, rpc.Errorf(rpc.ModuleNotFound, "%w", err)
	}
	return opened, err
}

// mounts returns the instance's files as the runtime needs them.
func (i *instance) mounts() []files.Mount {
	var all []files.Mount
	var deployed int64
	if rec := i.rec.Load(); rec.GetSpec().GetProcess() { // several instances would disagree about the time
		deployed = rec.GetCreatedAt().AsTime().UnixNano()
	}
	for n, mount := range i.rec.Load().GetSpec().GetFiles() {
		all = append(all, files.Mount{Path: mount.GetPath(), Image: i.images[n].Image, Deployed: deployed, Build: mount.GetBuild()})
	}
	return all
}

// DescribeFiles implements the RPC of that name.
func (s *moduleService) DescribeFiles(ctx context.Context, req *pb.DescribeFilesRequest) (*pb.DescribeFilesResponse, error) {
	if err := fact.ValidateMounts(req.GetFiles(), req.GetVolume()); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	done, err := s.agent.beginWork()
	if err != nil {
		return nil, err
	}
	defer done()
	var mounts []files.Mount
	var opened []*image
	defer func() { s.agent.modules.images.release(opened) }()
	for _, mount := range req.GetFiles() {
		one, err := s.agent.modules.fetchImage(ctx, modulestore.Hash(mount.GetFilesHash()), nil)
		if err != nil {
			return nil, err
		}
		opened = append(opened, one)
		mounts = append(mounts, files.Mount{Path: mount.GetPath(), Image: one.Image, Build: mount.GetBuild()})
	}
	describe, all := files.Describe(mounts, req.GetVolume()), map[string]*pb.ShippedFile{}
	for _, name := range req.GetPaths() {
		switch file, err := describe(name); {
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case errors.Is(err, files.ErrNotExist):
		case err != nil:
			return nil, fmt.Errorf("read the shipped file %.200q: %w", name, err)
		default:
			all[name] = &pb.ShippedFile{
				Directory: file.Kind == files.Directory, Digest: file.Digest, InBuild: file.InBuild, Temporary: file.Temporary,
				SizeBytes: uint64(file.Size),
			}
		}
	}
	return &pb.DescribeFilesResponse{Files: all}, nil
}
