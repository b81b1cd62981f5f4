package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// formatFile has the data format of the newest version that has opened a data directory. Versions
// up to 0.7 neither write nor read it, so each store recognizes their files by itself.
const formatFile = "format"

// readFormat returns the format of a data directory, or 0 if it has no record of one. It returns an
// error if this version can't open that format.
func readFormat(dataDir string) (int, error) {
	path := filepath.Join(dataDir, formatFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read the format of the data: %w", err)
	}
	format, err := strconv.Atoi(strings.TrimSpace(string(raw)))
	switch {
	case err != nil || format < 1:
		return 0, rpc.Errorf(rpc.InvalidRequest, "%s contains %.40q, which is not the number of a data format; "+
			"delete that file if no later version of wasmatrix has used this directory", path, raw)
	case format > feature.DataFormat:
		return 0, rpc.Errorf(rpc.InvalidRequest, "a later version of wasmatrix has used %s: its data has format %d, and this version "+
			"opens formats up to %d; install the later version again, or go back by restoring a snapshot from before the upgrade "+
			"into an empty --data-dir", dataDir, format, feature.DataFormat)
	}
	return format, nil
}

// claimFormat records that a data directory may have this version's format from now on.
func claimFormat(dataDir string) error {
	format, err := readFormat(dataDir)
	if err != nil || format == feature.DataFormat {
		return err
	}
	if err := atomicfile.Write(filepath.Join(dataDir, formatFile), fmt.Appendln(nil, feature.DataFormat)); err != nil {
		return fmt.Errorf("store the format of the data: %w", err)
	}
	return nil
}
