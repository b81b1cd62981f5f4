package backup

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// progress is how far this node's writer is. It is empty while there is none.
type progress struct {
	id      string
	tried   time.Time // when the last finished attempt began
	good    time.Time // the newest complete moment
	failure error     // of the last attempt
	chore   error     // of the last chore
	written int64     // when the newest entry began
	oldest  int64     // the oldest time that can be restored; 0 if that is unknown
	size    int64
	// hopeless is set if there will be no attempt.
	hopeless bool
}

// inherited returns what a new leader knows before its first attempt.
func inherited(b *pb.BackupSettings) progress {
	p := progress{id: b.GetId()}
	if b.GetGoodAt() != nil {
		p.good = b.GetGoodAt().AsTime()
	}
	return p
}

func (s *Service) report(p progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.advanced)
	s.progress, s.advanced = p, make(chan struct{})
}

func (s *Service) current() (p progress, advanced <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.progress, s.advanced
}

// Status describes the backup. It returns nil unless this node leads.
func (s *Service) Status() *pb.BackupStatus {
	if !s.cfg.Cluster.Leadership().Self {
		return nil
	}
	status, b := &pb.BackupStatus{HasData: s.hasData(), Unneeded: s.cfg.Unneeded}, s.settings()
	if b == nil {
		return status
	}
	at := b.GetStorage()
	status.Url, status.OwnUrl = at.GetUrl(), strings.TrimSuffix(at.GetUrl(), "/")+"/"+b.GetId()
	status.Endpoint, status.Region, status.Protection = at.GetEndpoint(), at.GetRegion(), b.GetProtection()
	status.Recipient, status.StartedAt, status.Losses = b.GetRecipient(), b.GetStartedAt(), b.GetReach().GetLosses()
	p, _ := s.current()
	if p.id != b.GetId() {
		p = inherited(b)
	}
	if !p.good.IsZero() {
		status.GoodAt, status.AgeSeconds = timestamppb.New(p.good), max(0, time.Since(p.good).Seconds())
	}
	if err := cmp.Or(p.failure, p.chore); err != nil {
		status.Error = summary(err)
	}
	if p.written != 0 {
		status.WrittenAt = timestamppb.New(time.Unix(0, p.written))
	}
	if p.oldest != 0 {
		status.OldestAt, status.SizeBytes = timestamppb.New(time.Unix(0, p.oldest)), uint64(p.size)
	}
	return status
}

// summary returns the first of the errors that were joined, and how many follow.
func summary(err error) string {
	lines := strings.Split(strings.ToValidUTF8(err.Error(), "\uFFFD"), "\n")
	if len(lines) > 1 {
		return fmt.Sprintf("%s (and %d more)", lines[0], len(lines)-1)
	}
	return lines[0]
}

func (s *Service) hasData() bool {
	m := s.cfg.Metadata
	return m.Setting(raftfsm.SettingReplicas) != "" && !s.cfg.OnlyCertificates() || m.Setting(raftfsm.SettingDatabases) != "" ||
		len(m.Secrets()) > 0 || len(m.NewestReleases()) > 0
}

// Warnings returns what `wasmatrix status` and the leader's log should say about a backup that
// fails. The texts contain no age, because the leader logs each new text.
func (s *Service) Warnings() []string {
	switch b := s.Status(); {
	case b.GetUrl() == "":
	case b.GetGoodAt() == nil && b.GetError() != "" && time.Since(b.GetStartedAt().AsTime()) > lateAfter:
		return []string{"the backup to " + b.GetUrl() + " has never been complete; run `wasmatrix backup status`"}
	case b.GetAgeSeconds() > lateAfter.Seconds():
		return []string{"the backup to " + b.GetUrl() + " is behind; run `wasmatrix backup status`"}
	case hasNewLoss(b.GetLosses(), s.cfg.Now()):
		return []string{"the backup to " + b.GetUrl() + " has lost earlier restore points, which `wasmatrix backup status` lists; " +
			"check that nothing else deletes or changes its objects"}
	case b.GetError() != "":
		if p, _ := s.current(); p.chore != nil {
			return []string{"the backup to " + b.GetUrl() + " can't get a new base, or be thinned; run `wasmatrix backup status`"}
		}
	}
	return nil
}

var (
	ageMetric = prometheus.NewDesc("wasmatrix_backup_age_seconds",
		"Age of the last good backup, or 0 if there is none; only on the leader.", nil, nil)
	missingMetric = prometheus.NewDesc("wasmatrix_backup_missing",
		"1 if the cluster has data, but no active backup that has completed at least once, else 0; only on the leader.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (s *Service) Describe(to chan<- *prometheus.Desc) { to <- ageMetric; to <- missingMetric }

// Collect implements [prometheus.Collector].
func (s *Service) Collect(to chan<- prometheus.Metric) {
	b, missing := s.Status(), 0.0
	if b == nil {
		return
	}
	if b.GetGoodAt() == nil && b.GetHasData() {
		missing = 1
	}
	to <- prometheus.MustNewConstMetric(ageMetric, prometheus.GaugeValue, b.GetAgeSeconds())
	to <- prometheus.MustNewConstMetric(missingMetric, prometheus.GaugeValue, missing)
}
