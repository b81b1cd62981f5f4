package capability

import (
	"slices"
	"strings"
)

// VolumeOf returns the name of the database and of the bucket that hold the volume of a process.
// The database's user_version is the [Caller.Writer] of the copy that may write.
func VolumeOf(name string) string { return name + volumeEnding }

const volumeEnding = ".volume"

// IsVolume reports whether a database or a bucket of blobs has the provider and the name of a
// volume.
func IsVolume(providerID, name string) bool {
	return (providerID == TypeSQL || providerID == TypeBlob) && strings.HasSuffix(name, volumeEnding)
}

// VolumeQuota replaces the quota of the provider for the database of a volume. No volume reaches
// it, because its writer enforces the volume's own size.
const VolumeQuota = 4 * maxQuota

// KeepsVolume reports whether a call stores a volume, so that the provider's quotas don't apply. A
// guest that may choose names, such as shop.*, can't escape the quotas with the name of a volume.
func (c Call) KeepsVolume(name string) bool {
	if !IsVolume(c.Grant.GetCapabilityId(), name) {
		return false
	}
	return c.Caller.Name == Operator || name == VolumeOf(c.Caller.Name) &&
		slices.ContainsFunc(c.Caller.DiskGrants(), func(g *Grant) bool {
			return slices.Equal(g.GetPermissions(), c.Grant.GetPermissions())
		})
}

// CatalogOf returns the name of the database that lists the SQLite files of an app's processes.
func CatalogOf(app string) string { return app + ".catalog" }

// FileEnding ends the names of the databases for such files. Processes need no further permission
// for those of their app.
const FileEnding = ".db"

// MemoryProvider is the id under which a process finds its databases in memory. No provider can
// have it.
const MemoryProvider = "(memory)"

// ErrReplaced is the error for the writes of a process after another copy has started.
var ErrReplaced = Errorf(PermissionDenied, "another copy of this process has taken over its data, so this one can't write")

func (c *Caller) hasFile(database string) bool {
	return c.Process && strings.HasSuffix(database, FileEnding) && strings.HasPrefix(database, c.Database()+".")
}

// DiskGrants returns the grants with which a node keeps the files of a process. The guest doesn't
// get them.
func (c *Caller) DiskGrants() []*Grant {
	if !c.Process {
		return nil
	}
	return []*Grant{
		{CapabilityId: TypeSQL, ProviderType: TypeSQL, Permissions: []string{
			SQLRead, SQLWrite, sqlDatabase + VolumeOf(c.Name), sqlDatabase + CatalogOf(c.Database()),
		}},
		{CapabilityId: TypeBlob, ProviderType: TypeBlob, Permissions: []string{
			BlobRead, BlobWrite, BlobDelete, blobBucket + VolumeOf(c.Name),
		}},
	}
}
