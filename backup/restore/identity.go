package restore

import (
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// dropIdentity removes the keys and tokens that a cluster makes by itself from what a file
// restores. It returns advice for all else that the old hosts knew.
func dropIdentity(f *snapshotfile.File) (advice []string) {
	add := func(text string, names []string) {
		if len(names) > 0 {
			advice = append(advice, text+": "+strings.Join(slices.Sorted(slices.Values(names)), ", "))
		}
	}
	m := f.Snapshot.GetMetadata()
	var users, providers, buckets, receivers []string
	for _, u := range m.GetSecurity().GetUsers() {
		users = append(users, u.GetName())
	}
	for _, p := range m.GetProviders() {
		if strings.Contains(p.GetConfig()["backend"], "://") {
			providers = append(providers, p.GetProviderId())
		}
	}
	for _, at := range raftfsm.BlobStorageIn(m.GetSettings()).GetLocations() {
		buckets = append(buckets, at.GetUrl())
	}
	for _, r := range raftfsm.AlertsIn(m.GetSettings()).GetAll() {
		receivers = append(receivers, r.GetName())
	}
	add("create these tokens again with `wasmatrix token create`", users)
	add("change these secrets with `wasmatrix secret set`", raftfsm.SecretNamesIn(m.GetSettings()))
	add("change the passwords in the backends of these providers", providers)
	add("give these buckets new credentials with `wasmatrix blob move`", buckets)
	add("change the URLs and secrets of these receivers of alerts", receivers)

	m.Security = nil
	delete(m.GetSettings(), raftfsm.SettingPreviewKey)
	f.Buckets = slices.DeleteFunc(f.Buckets, func(b snapshotfile.Bucket) bool { return b.GetProviderId() == fact.CertificateStore })
	return append(advice, "revoke the old credentials of the backup and of DNS, and the old certificates for HTTPS; "+
		"change the passwords and keys that apps have in their settings, files or data")
}
