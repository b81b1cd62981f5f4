package raftcopy

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// Mark records how far a node's log has been. It may lag behind the log by some seconds.
type Mark struct {
	raftlink.Founding

	Dir    string   `json:"dir,omitempty"` // of the copy, for the owner of the guard
	Term   uint64   `json:"term"`
	Index  uint64   `json:"index"` // the newest entry that is known to be committed
	Voters []string `json:"voters"`
	// Abstains is set from the loss of entries until the node has caught up.
	Abstains bool `json:"abstains,omitempty"`
	// Released is set with Abstains if the node has deleted its copy on purpose, which is no damage.
	Released bool `json:"released,omitempty"`
}

// readMark returns the mark in a file, or the zero value if there is no file.
func readMark(path string) (m Mark, err error) {
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Mark{}, nil
	}
	if err != nil {
		return Mark{}, err
	}
	body, _, _ := bytes.Cut(raw, []byte("\n"))
	if !bytes.Equal(raw, sealed(body)) || json.Unmarshal(body, &m) != nil {
		return Mark{}, damage.Errorf(path, "its checksum is wrong")
	}
	return m, nil
}

func writeMark(path string, m Mark) error {
	body, err := json.Marshal(m)
	if err == nil {
		err = atomicfile.Write(path, sealed(body))
	}
	if err != nil {
		return fmt.Errorf("record how far the log is: %w", err)
	}
	return nil
}

// sealed returns a line, and a second one with its checksum.
func sealed(line []byte) []byte {
	return fmt.Appendf(nil, "%s\n%08x\n", line, crc32.ChecksumIEEE(line))
}
