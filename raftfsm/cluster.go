package raftfsm

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// PutAlerts returns the command that stores where the cluster reports its problems.
func PutAlerts(all *pb.Alerts) (*pb.Command, error) { return alerts.put("", all) }

// Alerts returns where the cluster reports its problems. The URLs are secrets.
func (f *FSM) Alerts() *pb.Alerts { return cmp.Or(alerts.get(f, ""), &pb.Alerts{}) }

// AlertsIn is like [FSM.Alerts], for the settings of a snapshot. It returns nil if they have none.
func AlertsIn(settings map[string]string) *pb.Alerts { return alerts.in(settings, "") }

// PutBlobStorage returns the command that stores where the contents of blobs belong.
func PutBlobStorage(s *pb.BlobStorageSettings) (*pb.Command, error) {
	value, err := blobStorage.encode("", s)
	// The decoder ignores the newline. It keeps the choice of the disks from being an empty value.
	return PutSetting(blobStorage.key, value+"\n"), err
}

// BlobStorage returns where the contents of blobs belong, with credentials.
func (f *FSM) BlobStorage() *pb.BlobStorageSettings {
	return cmp.Or(blobStorage.get(f, ""), &pb.BlobStorageSettings{})
}

// BlobStorageIn is like [FSM.BlobStorage], for the settings of a snapshot. It returns nil if they
// don't say.
func BlobStorageIn(settings map[string]string) *pb.BlobStorageSettings {
	return blobStorage.in(settings, "")
}

// PutDNS returns the command that stores the access to the DNS service.
func PutDNS(s *pb.DNSSettings) (*pb.Command, error) { return dns.put("", s) }

// DNS returns the access to the DNS service, or nil.
func (f *FSM) DNS() *pb.DNSSettings {
	s := dns.get(f, "")
	if s.GetClusterId() != f.ClusterID() { // a restore by version 0.4 has brought it from another cluster
		return nil
	}
	return s
}

// PutBackupSettings returns the command that stores the running backup, or removes it if b is nil.
func PutBackupSettings(b *pb.BackupSettings) (*pb.Command, error) { return runningBackup.put("", b) }

// BackupSettings returns the running backup with the credentials of its storage, or nil.
func (f *FSM) BackupSettings() *pb.BackupSettings { return runningBackup.get(f, "") }

// PutBootstrap returns the command that stores how far the restore of `agent --bootstrap-from` is.
func PutBootstrap(b *pb.Bootstrap) (*pb.Command, error) { return bootstrap.put("", b) }

// Bootstrap returns the state of the restore that has filled this cluster, or nil.
func (f *FSM) Bootstrap() *pb.Bootstrap { return bootstrap.get(f, "") }

// SetBootstrap puts that state into saved metadata, so that one command stores both. b may be nil.
func SetBootstrap(saved *pb.Metadata, b *pb.Bootstrap) (err error) {
	if b == nil {
		delete(saved.GetSettings(), bootstrap.key)
		return nil
	}
	if saved.Settings == nil {
		saved.Settings = map[string]string{}
	}
	saved.Settings[bootstrap.key], err = bootstrap.encode("", b)
	return err
}

// adoptedFormat begins the list of adopted instances, since a value must not be empty.
const adoptedFormat = "1:"

// PutAdopted returns the command that stores [SettingAdopted] or [SettingAdoptedGrants].
func PutAdopted(setting string, list []byte) *pb.Command {
	return PutSetting(setting, adoptedFormat+base64.StdEncoding.EncodeToString(list))
}

// ReadAdopted returns the list in the value of one of these settings.
func ReadAdopted(value string) ([]byte, error) {
	return base64.StdEncoding.DecodeString(strings.TrimPrefix(value, adoptedFormat))
}

// FoundingValue returns the value of [SettingReplicas] or [SettingDatabases]: the number of the
// founding, and the founding node.
func FoundingValue(generation uint64, founderID string) string {
	return fmt.Sprintf("%d/%s", generation, founderID)
}

// Founding returns the founding that one of these settings records, if there is one.
func (f *FSM) Founding(setting string) (generation uint64, founderID string, ok bool) {
	number, founderID, ok := strings.Cut(f.Setting(setting), "/")
	generation, err := strconv.ParseUint(number, 10, 64)
	return generation, founderID, ok && err == nil
}
