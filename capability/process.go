package capability

import (
	"strings"
)

// VolumeOf returns the name of the database and of the bucket that hold the volume of a process.
// The database's user_version is the [Caller.Writer] of the copy that may write.
func VolumeOf(name string) string { return name + ".volume" }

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
