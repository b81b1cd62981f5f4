package blobstorage

import (
	"cmp"
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// GetBlobStorage implements the RPC.
func (s *Service) GetBlobStorage(ctx context.Context, _ *pb.GetBlobStorageRequest) (*pb.GetBlobStorageResponse, error) {
	if err := s.cfg.Cluster.VerifyLeader(ctx); err != nil {
		return nil, err
	}
	_, storage, err := s.look(ctx)
	return &pb.GetBlobStorageResponse{Storage: storage}, err
}

// look asks the engine, and remembers the result for [Service.Status].
func (s *Service) look(ctx context.Context) (*pb.BlobContentsStatus, *pb.BlobStorage, error) {
	setting := s.cfg.Metadata.BlobStorage()
	now, err := s.ask(ctx, setting)
	if err != nil {
		return nil, nil, err
	}
	storage := describe(setting, now)
	s.last.Store(storage)
	return now, storage, nil
}

// ask returns the engine's status, or nil if the cluster uses no bucket. Such a cluster may have
// nodes that don't know the question.
func (s *Service) ask(ctx context.Context, setting *pb.BlobStorageSettings) (now *pb.BlobContentsStatus, err error) {
	if s.founded() && (len(setting.GetLocations()) > 0 || s.cfg.Engine.InS3()) {
		now, err = s.cfg.Engine.Status(ctx)
	}
	if err != nil {
		return nil, rpc.Errorf(rpc.NoLeader, "ask the leader of the keys about the contents of blobs: %s", err.Error())
	}
	return now, nil
}

// describe combines the setting with the engine's status, which follows it a moment later.
func describe(setting *pb.BlobStorageSettings, now *pb.BlobContentsStatus) *pb.BlobStorage {
	wanted, location := setting.GetWanted(), cmp.Or(setting.GetWanted(), now.GetLocation())
	at := setting.GetLocations()[location]
	d := &pb.BlobStorage{
		Url: cmp.Or(at.GetUrl(), location), Endpoint: at.GetEndpoint(), Region: at.GetRegion(),
		SizeBytes: now.GetBytes(), PendingBytes: now.GetPendingBytes(), S3Bytes: now.GetS3Bytes(), CachedBytes: now.GetCachedBytes(),
		MissingContents: now.GetMissingContents(), Error: now.GetError(), FormerDirectories: now.GetFormerFolders(),
	}
	if use := proto.CloneOf(now.GetUse()); use != nil && location != "" {
		use.HistoryLimitBytes, use.KeepsVersions = setting.GetHistoryLimitBytes(), use.GetKeepsVersions() || setting.GetKeepsVersions()
		d.Use = use
	}
	if location != "" && location == now.GetLocation() {
		d.OwnUrl = d.GetUrl() + "/" + now.GetFolder()
	}
	switch following := now.GetState() == pb.BlobContentsState_BLOB_CONTENTS_STATE_S3 && now.GetLocation() == wanted; {
	case location == "":
		d.State = api.OnDisks
	case now == nil, following && now.GetMoved():
		d.State, d.S3Bytes = api.InS3, max(now.GetS3Bytes(), now.GetBytes()-now.GetPendingBytes()) // it is counted less often
	case following:
		d.State = api.Moving
	case wanted != "":
		d.State, d.PendingBytes = api.Moving, now.GetBytes()
	case now.GetState() == pb.BlobContentsState_BLOB_CONTENTS_STATE_EMPTYING:
		d.State = api.Emptying
	default:
		d.State = api.Returning
	}
	return d
}

// Status describes the contents as they were a few seconds ago. It returns nil unless this node
// leads and a bucket is in use.
func (s *Service) Status() *pb.BlobStorage {
	if last := s.last.Load(); last.GetUrl() != "" && s.cfg.Cluster.Leadership().Self {
		return last
	}
	return nil
}

// Problems returns a problem if uploads are about to fail because S3 does, or if the history is too
// large or too short. The engine reports the failure itself.
func (s *Service) Problems() (all problem.List) {
	d := s.Status()
	uploads := d.GetState() == api.InS3 || d.GetState() == api.Moving
	if uploads && d.GetError() != "" && d.GetPendingBytes() > 0 && s.cfg.Filling() {
		all.Add(problem.Critical, problem.Disk, "s3", "/blobs", "The disks are filling with blobs that %s doesn't accept, "+
			"and writes fail when the disks are full: `wasmatrix blob status` says why", d.GetUrl())
	}
	if trouble := historyTrouble(d, time.Now()); uploads && trouble != "" {
		all.Add(problem.Warning, problem.History, "s3", "/blobs", "The history of the blobs in S3 %s: `wasmatrix blob status` names "+
			"the app with most. Change fewer files, or choose a limit with `wasmatrix blob move %s --history-size SIZE`",
			trouble, d.GetUrl())
	}
	return all
}

// A history without a limit is large if it exceeds both largeHistory bytes, and largeFactor times
// the current contents. A history is short below shortHistory.
const (
	largeHistory = 10 << 30
	largeFactor  = 4
	shortHistory = 2 * calendar.Day
)

// historyTrouble says what is wrong with the size of the history, or returns "".
func historyTrouble(d *pb.BlobStorage, now time.Time) string {
	switch use, large := d.GetUse(), max(largeHistory, largeFactor*d.GetSizeBytes()); {
	case now.Sub(use.GetCompleteSince().AsTime()) < shortHistory:
		return "covers less than two days"
	case use.GetHistoryLimitBytes() > 0:
	case use.GetHistoryBytes() > large:
		return "is much larger than the current contents"
	case use.GetWeeklyBytes() > large:
		return "grows fast, and has no limit"
	}
	return ""
}

var (
	failingMetric = prometheus.NewDesc("wasmatrix_blob_s3_failing",
		"1 if contents can't be copied to or from S3, else 0; only on the leader.", nil, nil)
	storedMetric = prometheus.NewDesc("wasmatrix_blob_s3_stored_bytes",
		"Size of the contents in S3, including those of the history; only on the leader.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (s *Service) Describe(to chan<- *prometheus.Desc) { to <- failingMetric; to <- storedMetric }

// Collect implements [prometheus.Collector].
func (s *Service) Collect(to chan<- prometheus.Metric) {
	if !s.cfg.Cluster.Leadership().Self {
		return
	}
	d, failing := s.Status(), 0.0
	if d.GetError() != "" {
		failing = 1
	}
	to <- prometheus.MustNewConstMetric(failingMetric, prometheus.GaugeValue, failing)
	to <- prometheus.MustNewConstMetric(storedMetric, prometheus.GaugeValue, float64(d.GetS3Bytes()))
}
