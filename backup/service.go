package backup

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"filippo.io/age"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/backup/store"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// probeTime is how long a storage may take to accept the first object. It is less than the default
// timeout of commands, so that users learn the cause.
const probeTime = 7 * time.Second

// Sources are this node's copies of what a backup contains.
type Sources struct {
	// Leads returns an error unless most voters confirm that this node leads.
	Leads func(context.Context) error
	// Snapshot returns the metadata with the apps. Changed returns a channel that is closed when
	// they change.
	Snapshot func() *pb.Snapshot
	Changed  func() <-chan struct{}
	// Keys returns nil if the cluster has never had any, and an error unless the copy is current.
	Keys func(context.Context) (KeyView, error)
	// Databases returns nil if the cluster has never had any.
	Databases func() Databases
	// Module opens a module or a packed directory.
	Module func(hash string) (io.ReadCloser, error)
	// Blob opens the content of a blob with an ETag and a size.
	Blob func(context.Context, *pb.BlobInfo) (io.ReadCloser, error)
	// Erased returns when a history was last erased, or the zero time.
	Erased func() time.Time
	// Now is the clock of the histories.
	Now func() time.Time
	// Clock must confirm that time before old entries are deleted. nil confirms any.
	Clock *clock.Clock
	Log   *slog.Logger
	// DataDir is the node's data directory. It also gets temporary files.
	DataDir string
	// UnderSystemd means that the node runs in the sandbox of a unit.
	UnderSystemd bool
}

// Config configures the service.
type Config struct {
	Sources

	NodeName string
	Cluster  Cluster
	Metadata *raftfsm.FSM
	Event    func(*pb.Event)
	// OnlyCertificates reports whether the keys hold nothing but what ACME can issue again.
	OnlyCertificates func() bool
	// Unneeded is set in a cluster for development.
	Unneeded bool
}

// Cluster is the Raft group of the metadata.
type Cluster interface {
	Leadership() cluster.Leadership
	Changed() <-chan struct{}
	Barrier(context.Context) error
	Apply(context.Context, *pb.Command) error
}

// Service serves BackupService, and writes the backup while this node leads.
type Service struct {
	pb.UnimplementedBackupServiceServer

	cfg      Config
	changing sync.Mutex // held from reading the settings until their change is stored
	hurry    chan struct{}

	mu       sync.Mutex // guards the fields below; a leaf
	progress progress
	advanced chan struct{} // closed and replaced when progress changes
}

// New returns a service. It writes nothing before Run.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, hurry: make(chan struct{}, 1), advanced: make(chan struct{})}
}

// Register adds the service to a gRPC server.
func (s *Service) Register(g grpc.ServiceRegistrar) { pb.RegisterBackupServiceServer(g, s) }

// settings returns the running backup, or nil.
func (s *Service) settings() *pb.BackupSettings { return settingsIn(s.cfg.Metadata) }

// Unsaved returns the time from which the backup may still need the changes in the histories, and
// reports whether the cluster has a backup. Any voter may be the next to write it.
func Unsaved(metadata *raftfsm.FSM) (since time.Time, exists bool) {
	const margin = 30 * time.Second // for clocks that differ, and the first entries of a large commit
	b := settingsIn(metadata)
	return b.GetGoodAt().AsTime().Add(-margin), b != nil
}

func settingsIn(metadata *raftfsm.FSM) *pb.BackupSettings {
	if b := metadata.BackupSettings(); b.GetClusterId() == metadata.ClusterID() {
		return b
	}
	return nil
}

// change stores the settings that edit returns for the present ones, which it may modify.
func (s *Service) change(ctx context.Context, edit func(now *pb.BackupSettings) (*pb.BackupSettings, error)) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	if err := s.cfg.Cluster.Barrier(ctx); err != nil {
		return err
	}
	next, err := edit(s.settings())
	if err != nil || proto.Equal(next, s.settings()) {
		return err
	}
	cmd, err := raftfsm.PutBackupSettings(next)
	if err != nil {
		return err
	}
	return s.cfg.Cluster.Apply(ctx, cmd)
}

// StartBackup implements the RPC.
func (s *Service) StartBackup(ctx context.Context, req *pb.StartBackupRequest) (*pb.StartBackupResponse, error) {
	top, err := s.checkStart(req)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	resp := &pb.StartBackupResponse{}
	err = s.change(ctx, func(now *pb.BackupSettings) (*pb.BackupSettings, error) {
		next, err := s.nextSettings(now, req, top.URL())
		if err == nil {
			resp.Others, err = s.probe(ctx, top, next)
		}
		return next, err
	})
	if err != nil {
		return nil, err
	}
	s.cfg.Event(&pb.Event{Type: "backup.started", Details: map[string]string{"url": top.URL()}})
	resp.Status = s.Status()
	return resp, nil
}

func (s *Service) checkStart(req *pb.StartBackupRequest) (store.Store, error) {
	if !fact.ValidID(req.GetId()) {
		return nil, errors.New("the id of the backup is invalid: want a UUID in lower case")
	}
	if req.GetRecipient() != "" {
		if _, err := ParseRecipient(req.GetRecipient()); err != nil {
			return nil, err
		}
	}
	top, err := store.Open(req.GetStorage())
	if err != nil {
		return nil, err
	}
	resolved, _ := filepath.EvalSymlinks(s.cfg.DataDir) // under systemd, the usual path is a link
	if store.Within(top, s.cfg.DataDir) || resolved != "" && store.Within(top, resolved) {
		return nil, errors.New(top.URL() + " is in the data directory of node " + s.cfg.NodeName + ", and would be lost with it")
	}
	return top, s.cfg.checkLasting(top)
}

// ParseRecipient reads the public half of a key.
func ParseRecipient(text string) (age.Recipient, error) {
	all, err := age.ParseRecipients(strings.NewReader(text)) //nolint:staticcheck // most people have classic keys
	if err != nil || len(all) != 1 {                         // the library's error may quote a secret key
		return nil, errors.New("the recipient is invalid: want one public key of age, which begins with age1")
	}
	return all[0], nil
}

func (s *Service) nextSettings(now *pb.BackupSettings, req *pb.StartBackupRequest, url string) (*pb.BackupSettings, error) {
	storage := proto.CloneOf(req.GetStorage())
	storage.Url = url
	id := idOf(req.GetId())
	switch same := now.GetStorage().GetUrl() == url; {
	case same && (now.GetId() == id || cmp.Or(req.GetRecipient(), now.GetRecipient()) == now.GetRecipient()):
		now.Storage = storage
		return now, nil
	case now != nil:
		return nil, rpc.Errorf(rpc.InvalidRequest, "the cluster is backed up to %s; to change the URL or the key, "+
			"run `wasmatrix backup stop` first", now.GetStorage().GetUrl())
	case req.GetRecipient() == "":
		return nil, rpc.Errorf(rpc.InvalidRequest, "no backup is running, and a new one needs a recipient; try again")
	}
	return s.newSettings(id, storage, req.GetRecipient()), nil
}

// idOf returns the name of a backup's own directory.
func idOf(uuid string) string { return idPrefix + strings.ReplaceAll(uuid, "-", "")[:16] }

func (s *Service) newSettings(id string, storage *pb.BackupStorage, recipient string) *pb.BackupSettings {
	return &pb.BackupSettings{
		ClusterId: s.cfg.Metadata.ClusterID(), Id: id, Storage: storage, Recipient: recipient, StartedAt: timestamppb.Now(),
		Claims: &pb.BackupClaims{},
	}
}

// probe creates the backup's own directory, and notes its protection in the settings. It returns
// the URLs of the other backups beside it.
func (s *Service) probe(ctx context.Context, top store.Store, b *pb.BackupSettings) (others []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	own := top.In(b.GetId())
	dirs, err := ownDirs(ctx, top)
	for _, dir := range dirs {
		if dir.URL() == top.URL() {
			err = errors.New(top.URL() + " is the directory of another backup; leave out the last part")
		} else if dir.URL() != own.URL() {
			others = append(others, dir.URL())
		}
	}
	if err == nil {
		err = tryOut(ctx, own)
	}
	if err == nil {
		err = writeAbout(ctx, top, b, s.cfg.Metadata.ClusterName())
	}
	if err != nil { // not wrapped: a timeout of the storage is no reason to repeat the call
		why := s.cfg.explainDenied(err).Error()
		return nil, rpc.Errorf(rpc.InvalidRequest, "node %s can't use the storage: %s", s.cfg.NodeName, why)
	}
	b.Protection = nil
	if state, err := store.Protection(ctx, own); err == nil {
		b.Protection = &pb.BackupProtection{State: state, CheckedAt: timestamppb.Now()}
	} else {
		s.cfg.Log.WarnContext(ctx, "can't tell whether the backup is protected; run `wasmatrix backup start` again", "err", err)
	}
	return others, nil
}

// tryOut returns an error unless a store allows to write, read and delete.
func tryOut(ctx context.Context, in store.Store) error {
	const name = "probe"
	if err := in.Put(ctx, name, []byte(name)); err != nil {
		return err
	}
	_, err := in.Get(ctx, name)
	return cmp.Or(err, in.Delete(ctx, name))
}

// GetBackupStatus implements the RPC.
func (s *Service) GetBackupStatus(ctx context.Context, _ *pb.GetBackupStatusRequest) (*pb.GetBackupStatusResponse, error) {
	if err := s.cfg.Leads(ctx); err != nil {
		return nil, err
	}
	return &pb.GetBackupStatusResponse{Status: s.Status()}, nil
}

// FlushBackup implements the RPC.
func (s *Service) FlushBackup(ctx context.Context, _ *pb.FlushBackupRequest) (*pb.FlushBackupResponse, error) {
	asked := time.Now()
	wake.Up(s.hurry)
	for {
		leadership, metadata := s.cfg.Cluster.Changed(), s.cfg.Metadata.Changed()
		p, advanced := s.current()
		if err := s.cfg.Leads(ctx); err != nil {
			return nil, err
		}
		if b := s.settings(); b == nil || p.id == b.GetId() && (p.tried.After(asked) || p.hopeless) {
			return &pb.FlushBackupResponse{Status: s.Status()}, nil
		}
		select {
		case <-advanced:
		case <-leadership:
		case <-metadata:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// StopBackup implements the RPC.
func (s *Service) StopBackup(ctx context.Context, _ *pb.StopBackupRequest) (*pb.StopBackupResponse, error) {
	resp := &pb.StopBackupResponse{}
	err := s.change(ctx, func(*pb.BackupSettings) (none *pb.BackupSettings, _ error) {
		resp.Status = s.Status()
		if s.cfg.Metadata.Setting(raftfsm.SettingBackupMissed) == "" {
			return none, nil
		}
		return none, s.cfg.Cluster.Apply(ctx, raftfsm.PutSetting(raftfsm.SettingBackupMissed, ""))
	})
	if url := resp.GetStatus().GetUrl(); err == nil && url != "" {
		s.cfg.Event(&pb.Event{Type: "backup.stopped", Details: map[string]string{"url": url}})
	}
	return resp, err
}
