//go:build !unix

package destination

import "io/fs"

func ownerIn(fs.FileInfo) string { return someone }
