package api

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The states of a [BlobStorage], in the order of a move there and back.
const (
	OnDisks   = "disks"
	Moving    = "moving"
	InS3      = "s3"
	Returning = "returning"
	Emptying  = "emptying"
)

// BlobStorage describes where the contents of replicated blobs and volumes are.
type BlobStorage struct {
	State string `json:"state"`
	// The bucket with its prefix, and this cluster's directory in it.
	URL      string `json:"url"`
	OwnURL   string `json:"own_url"`
	Endpoint string `json:"endpoint"`
	Region   string `json:"region"`
	// The size of the contents that blobs have, and of those that have yet to be copied.
	SizeBytes    uint64 `json:"size_bytes"`
	PendingBytes uint64 `json:"pending_bytes"`
	// What S3 has, including the history, and how much of it is also on the leader's disk.
	S3Bytes     uint64 `json:"s3_bytes"`
	CachedBytes uint64 `json:"cached_bytes"`
	// How many contents have disappeared from S3, and have not been replaced.
	MissingContents int64  `json:"missing_contents"`
	Error           string `json:"error"`
	// Directories that this cluster has used, and will not delete.
	FormerDirectories []string `json:"former_directories"`
	// Missing without a bucket.
	Use *BlobBucketUse `json:"use,omitempty"`
}

// BlobBucketUse describes what the contents in S3 cost besides the current ones.
type BlobBucketUse struct {
	// The size of the deleted and replaced contents that S3 keeps for undo, and its limit; 0 for none.
	HistoryBytes      uint64 `json:"history_bytes"`
	HistoryLimitBytes uint64 `json:"history_limit_bytes"`
	// What the steady changes of the last ten minutes would add in a week.
	WeeklyBytes uint64 `json:"weekly_bytes"`
	// The app that has deleted or replaced most.
	LargestApp string `json:"largest_app"`
	// Null unless the history lacks contents.
	CompleteSince *time.Time `json:"complete_since"`
	// The requests of the node that leads the keys, since it has started.
	Requests      int64     `json:"requests"`
	RequestsSince time.Time `json:"requests_since"`
	// Whether the bucket keeps deleted objects as versions that the cluster can't delete.
	KeepsVersions bool `json:"keeps_versions"`
}

func fromBucketUse(u *pb.BlobBucketUse) *BlobBucketUse {
	if u == nil {
		return nil
	}
	use := &BlobBucketUse{
		HistoryBytes: uint64(u.GetHistoryBytes()), HistoryLimitBytes: uint64(u.GetHistoryLimitBytes()),
		WeeklyBytes: uint64(u.GetWeeklyBytes()), LargestApp: u.GetLargestApp(), Requests: u.GetRequests(),
		RequestsSince: u.GetRequestsSince().AsTime(), KeepsVersions: u.GetKeepsVersions(),
	}
	if u.GetCompleteSince() != nil {
		use.CompleteSince = new(u.GetCompleteSince().AsTime())
	}
	return use
}

// FromBlobStorage converts that status, which may be nil.
func FromBlobStorage(s *pb.BlobStorage) *BlobStorage {
	if s == nil {
		return nil
	}
	return &BlobStorage{
		State: s.GetState(), URL: s.GetUrl(), OwnURL: s.GetOwnUrl(), Endpoint: s.GetEndpoint(), Region: s.GetRegion(),
		SizeBytes: uint64(s.GetSizeBytes()), PendingBytes: uint64(s.GetPendingBytes()), S3Bytes: uint64(s.GetS3Bytes()),
		CachedBytes: uint64(s.GetCachedBytes()), MissingContents: s.GetMissingContents(), Error: s.GetError(),
		FormerDirectories: append([]string{}, s.GetFormerDirectories()...), Use: fromBucketUse(s.GetUse()),
	}
}

// Text returns one line for people, or "" for nil.
func (s *BlobStorage) Text() string {
	if s == nil {
		return ""
	}
	size, copied := humanize.IBytes(s.SizeBytes), humanize.IBytes(s.SizeBytes-min(s.PendingBytes, s.SizeBytes))
	switch {
	case s.State == OnDisks:
		return "on the disks of the voters"
	case s.State == Moving:
		return fmt.Sprintf("moving to %s: %s of %s", s.URL, copied, size)
	case s.State == Returning:
		return fmt.Sprintf("returning to the disks: %s of %s", copied, size)
	case s.State == Emptying:
		return "on the disks of the voters; deleting the copies in " + s.URL
	case s.PendingBytes > 0:
		return fmt.Sprintf("%s in %s, and %s waiting on the disks", copied, s.URL, humanize.IBytes(s.PendingBytes))
	}
	return size + " in " + s.URL
}
