package blobstorage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/replica"
)

const (
	// probeTime limits the test of a bucket. It is less than the default timeout of commands, so that
	// users learn the cause.
	probeTime = 7 * time.Second
	// lookEvery is how often the leader asks the engine while a bucket is in use.
	lookEvery = 5 * time.Second
	// forgetAfter is how long unused credentials stay after the last change. The engine may yet begin
	// a move that was called off at once.
	forgetAfter = time.Minute
	// leastHistory catches a limit whose unit was forgotten, in bytes.
	leastHistory = 1 << 20
)

// Config configures the service.
type Config struct {
	NodeName string
	Cluster  Cluster
	Metadata *raftfsm.FSM
	Engine   *replica.Engine
	// Found founds the Raft group for a type of provider, unless it exists.
	Found func(ctx context.Context, providerType string) error
	// Filling reports whether this node's disk will soon have no room for blobs.
	Filling func() bool
	Event   func(*pb.Event)
	Log     *slog.Logger
}

// Cluster is the Raft group of the metadata.
type Cluster interface {
	Leadership() cluster.Leadership
	VerifyLeader(context.Context) error
	Barrier(context.Context) error
	Apply(context.Context, *pb.Command) error
}

// Service serves BlobStorageService.
type Service struct {
	pb.UnimplementedBlobStorageServiceServer

	cfg  Config
	last atomic.Pointer[pb.BlobStorage]

	changing  sync.Mutex // held from reading the setting until its change is stored
	changedAt time.Time  // guarded by changing
}

// New returns a service.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// MoveBlobs implements the RPC.
func (s *Service) MoveBlobs(ctx context.Context, req *pb.MoveBlobsRequest) (*pb.MoveBlobsResponse, error) {
	if req.GetToDisks() == (req.GetTo() != nil) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "set either to or to_disks")
	}
	if limit := req.GetHistoryLimitBytes(); limit != 0 && limit < leastHistory {
		return nil, rpc.Errorf(rpc.InvalidRequest, "a history of %d bytes could undo nothing; give at least 1MiB, with its unit", limit)
	}
	return &pb.MoveBlobsResponse{}, s.change(ctx, func(setting *pb.BlobStorageSettings) (err error) {
		if req.HistoryLimitBytes != nil {
			setting.HistoryLimitBytes = req.GetHistoryLimitBytes()
		}
		if !req.GetToDisks() {
			return s.chooseBucket(ctx, setting, req.GetTo())
		}
		if setting.GetWanted() != "" && s.founded() {
			err = blob.ToWire(s.cfg.Engine.CheckReturn(ctx))
		}
		setting.Wanted = ""
		return err
	})
}

// change stores the setting after an edit.
func (s *Service) change(ctx context.Context, edit func(*pb.BlobStorageSettings) error) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	if err := s.cfg.Cluster.Barrier(ctx); err != nil {
		return err
	}
	setting := s.cfg.Metadata.BlobStorage()
	before := setting.GetWanted()
	if err := edit(setting); err != nil {
		return err
	}
	cmd, err := raftfsm.PutBlobStorage(setting)
	if err != nil {
		return fmt.Errorf("store where the contents of blobs belong: %w", err)
	}
	err = s.cfg.Cluster.Apply(ctx, cmd)
	if s.changedAt = time.Now(); err == nil && setting.GetWanted() != before {
		s.cfg.Event(&pb.Event{Type: "blobs.moving", Details: map[string]string{"to": cmp.Or(setting.GetWanted(), api.OnDisks)}})
	}
	return err
}

func (s *Service) founded() bool { return s.cfg.Metadata.Setting(raftfsm.SettingReplicas) != "" }

// chooseBucket tests a bucket, and makes it the wanted location.
func (s *Service) chooseBucket(ctx context.Context, setting *pb.BlobStorageSettings, given *pb.BackupStorage) error {
	at, err := Normalize(given)
	if err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w; want s3://BUCKET/PREFIX", err)
	}
	now, err := s.ask(ctx, setting)
	if err != nil {
		return err
	}
	location := resembling(setting, at, cmp.Or(setting.GetWanted(), now.GetLocation()))
	known := setting.GetLocations()[location]
	inherit(at, known)
	same, err := test(ctx, at, known, directoryIn(location, now))
	if err == nil && !same {
		location = nameOf(at)
	}
	switch known, own := setting.GetLocations()[location], directoryIn(location, now); {
	case err != nil, known == nil, own.name == "":
	case known.GetEndpoint() != at.GetEndpoint():
		err = s.checkCopy(ctx, at, own)
	case !same:
		return rpc.Errorf(rpc.InvalidRequest, "this endpoint and these credentials lead to another %s than the one that has "+
			"the contents; check them, or choose another prefix", at.GetUrl())
	}
	if err != nil { // not wrapped: a timeout of S3 is no reason to repeat the call
		return rpc.Errorf(rpc.InvalidRequest, "nothing was changed, because node %s can't use the bucket: %s",
			s.cfg.NodeName, err.Error())
	}
	if location != setting.GetWanted() {
		if err := s.cfg.Found(ctx, capability.TypeBlob); err != nil {
			return err
		}
	}
	if keeps, err := keepsVersions(ctx, at); err == nil {
		setting.KeepsVersions = keeps
	} else {
		s.cfg.Log.WarnContext(ctx, "can't tell whether the bucket keeps deleted contents; the first deletion shows that", "err", err)
	}
	proto.Merge(setting, &pb.BlobStorageSettings{Wanted: location, Locations: map[string]*pb.BackupStorage{location: at}})
	return nil
}

// checkCopy returns an error unless a location's objects are at another endpoint.
func (s *Service) checkCopy(ctx context.Context, at *pb.BackupStorage, own directory) error {
	bucket, err := open(at)
	if err != nil {
		return err
	}
	defer bucket.Client.Close()
	return s.cfg.Engine.CheckFolder(ctx, bucket, own.name)
}

// Run keeps the leader's status current, and deletes unused credentials, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	for ledSince := time.Now(); retry.Pause(ctx, lookEvery); {
		if !s.cfg.Cluster.Leadership().Self {
			s.last.Store(nil)
			ledSince = time.Now()
			continue
		}
		now, _, err := s.look(ctx)
		if err == nil && time.Since(ledSince) > forgetAfter && prune(s.cfg.Metadata.BlobStorage(), now) {
			err = s.forget(ctx)
		}
		if err != nil && ctx.Err() == nil {
			s.cfg.Log.DebugContext(ctx, "can't update the status of the contents of blobs; retrying", "err", err)
		}
	}
	return nil
}

func (s *Service) forget(ctx context.Context) error {
	return s.change(ctx, func(setting *pb.BlobStorageSettings) error {
		if time.Since(s.changedAt) < forgetAfter {
			return errors.New("it is too early to delete unused credentials")
		}
		now, err := s.ask(ctx, setting)
		prune(setting, now)
		return err
	})
}

// prune deletes the locations that are neither wanted nor used, and reports whether there were any.
func prune(setting *pb.BlobStorageSettings, now *pb.BlobContentsStatus) bool {
	before := len(setting.GetLocations())
	maps.DeleteFunc(setting.GetLocations(), func(name string, _ *pb.BackupStorage) bool {
		return name != setting.GetWanted() && directoryIn(name, now).name == ""
	})
	return len(setting.GetLocations()) < before
}
