package upload

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/spec"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// shownNames is how many files a warning names.
const shownNames = 3

// Pack packs the directories of a request, and adds them to its spec.
func Pack(c *client.Client, req *spec.Request) (packed []*File, err error) {
	defer func() {
		if err != nil {
			CloseAll(packed)
		}
	}()
	req.Spec.Files = nil
	if req.Static != "" {
		file, err := site{dir: req.Static, fallback: req.Spec.GetStaticFallback(), private: req.Private}.pack(c)
		if err != nil {
			return nil, err
		}
		packed, req.Spec.ModuleHash = append(packed, file), file.Hash
	}
	if req.Project != "" {
		if packed, err = packProject(c, req); err != nil {
			return packed, err
		}
	}
	for _, d := range req.Directories {
		file, err := packMount(c, d, files.Packing{Timeless: req.Timeless})
		if err != nil {
			return packed, err
		}
		packed = append(packed, file)
		req.Spec.Files = append(req.Spec.Files, &pb.FileMount{Path: d.Path, FilesHash: file.Hash, Build: d.Build})
	}
	return packed, nil
}

// CloseAll closes packed directories, and removes their temporary files.
func CloseAll(packed []*File) {
	for _, file := range packed {
		if file.File != nil {
			_ = file.Close()
			_ = os.Remove(file.Name())
		}
	}
}

// packDirectory packs a directory into a temporary file.
func packDirectory(c *client.Client, dir string, how files.Packing) (_ *File, _ *files.Packed, err error) {
	to, err := os.CreateTemp("", "wasmatrix-files-*")
	if err != nil {
		return nil, nil, fmt.Errorf("pack %s: %w", dir, err)
	}
	file := &File{File: to, Shown: dir}
	defer func() {
		if err != nil {
			CloseAll([]*File{file})
		}
	}()
	progress := c.IO.Progress()
	defer progress.End()
	sum := sha256.New()
	packed, err := how.Pack(io.MultiWriter(to, sum, writerFunc(func(b []byte) {
		file.Size += int64(len(b))
		progress.Show("packing %s: %s", dir, output.Size(uint64(file.Size)))
	})), dir, MaxModule)
	if large, ok := errors.AsType[*files.TooLargeError](err); ok {
		return nil, nil, rpc.Errorf(rpc.ResourceExhausted, "%s: %w", dir, large)
	}
	if err != nil {
		return nil, nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if how.Public && packed.Files == 0 {
		return nil, nil, rpc.Errorf(rpc.InvalidRequest, "%s has no files to serve; names that begin with a dot don't count", dir)
	}
	if len(packed.Outside) > 0 && !how.Public {
		c.IO.Note("the guest can't follow symbolic links that lead out of %s: %s", dir, someOf(packed.Outside))
	}
	file.Hash = HashPrefix + hex.EncodeToString(sum.Sum(nil))
	return file, packed, nil
}

// someOf lists the first names, and counts the others.
func someOf(all []string) string {
	names := strings.Join(all[:min(len(all), shownNames)], ", ")
	if more := len(all) - shownNames; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return names
}

type writerFunc func([]byte)

func (w writerFunc) Write(b []byte) (int, error) {
	w(b)
	return len(b), nil
}
