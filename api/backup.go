package api

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Backup describes the continuous backup.
type Backup struct {
	// Empty if no backup is running.
	URL       string `json:"url"`
	OwnURL    string `json:"own_url"`
	Recipient string `json:"recipient"`
	// All that was committed before this time is in the backup. Null until it has been complete.
	GoodAt     *time.Time `json:"good_at"`
	AgeSeconds float64    `json:"age_seconds"`
	OldestAt   *time.Time `json:"oldest_at"`
	SizeBytes  uint64     `json:"size_bytes"`
	Error      string     `json:"error"`
	// Whether the cluster has keys, databases, secrets or apps.
	HasData bool `json:"has_data"`
	// Whether the cluster is for development, and so needs no backup.
	Unneeded bool `json:"unneeded,omitempty"`
	// The periods that can't be restored.
	Losses []BackupLoss `json:"losses,omitempty"`
	// What became of a test object that the cluster tried to destroy: "protected", "changeable",
	// "locked", "deletable" or "unversioned". Both fields are missing if that is unknown.
	Protection          string     `json:"protection,omitempty"`
	ProtectionCheckedAt *time.Time `json:"protection_checked_at,omitempty"`
}

// BackupLoss is a period that a backup has lost.
type BackupLoss struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// Whether its changes were never written. Otherwise, objects are missing or damaged.
	Unwritten bool `json:"unwritten"`
}

// Text returns the age of the last good backup for people, or "" if there is nothing to back up.
func (b *Backup) Text() string {
	switch {
	case b == nil || b.URL == "" && (!b.HasData || b.Unneeded):
		return ""
	case b.URL == "":
		return "none, but the cluster has data"
	case b.GoodAt == nil:
		return "not complete yet"
	}
	return (time.Duration(b.AgeSeconds) * time.Second).String() + " old, complete up to " + b.GoodAt.UTC().Format(time.RFC3339)
}

// Lacks reports whether there is data without a backup, or with one that is more than a minute
// behind.
func (b *Backup) Lacks() bool { return b.Text() != "" && (b.GoodAt == nil || b.AgeSeconds > 60) }

// FromBackup converts the status of the backup.
func FromBackup(b *pb.BackupStatus) Backup {
	at := func(t *timestamppb.Timestamp) *time.Time {
		if t == nil {
			return nil
		}
		return new(t.AsTime())
	}
	var losses []BackupLoss
	for _, l := range b.GetLosses() {
		losses = append(losses, BackupLoss{l.GetFrom().AsTime(), l.GetTo().AsTime(), l.GetUnwritten()})
	}
	return Backup{
		URL: b.GetUrl(), OwnURL: b.GetOwnUrl(), Recipient: b.GetRecipient(), GoodAt: at(b.GetGoodAt()), AgeSeconds: b.GetAgeSeconds(),
		OldestAt: at(b.GetOldestAt()), SizeBytes: b.GetSizeBytes(), Error: b.GetError(), HasData: b.GetHasData(), Losses: losses,
		Protection: b.GetProtection().GetState(), ProtectionCheckedAt: at(b.GetProtection().GetCheckedAt()), Unneeded: b.GetUnneeded(),
	}
}
