package volume

import (
	"fmt"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// VersionsQuery lists the files in the database of a volume, sorted by path. Its parameter is the
// most rows. Each row has a word that changes with the file, a space, and the first 500 characters
// of the path. The record of a changed or deleted shipped file has a row of its own.
var VersionsQuery = fmt.Sprintf(`WITH RECURSIVE tree (path, file) AS (
  SELECT substr(name, 1, 500), file FROM names WHERE dir = %d
  UNION ALL SELECT substr(name, 1, 470) || ' (change of a shipped file)', file FROM names WHERE dir = %d
  UNION ALL SELECT substr(path || '/' || name, 1, 500), names.file FROM tree JOIN names ON dir = tree.file ORDER BY 1)
SELECT format('%%d,%%d,%%d %%s', file, size, modified, path) FROM tree CROSS JOIN files USING (file) WHERE kind != %d LIMIT ?`,
	files.VolumeRoot, int64(files.RecordsDirectory), files.Directory)
