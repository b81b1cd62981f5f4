package cli

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/usage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// shownLinks is how many symbolic links a warning names.
const shownLinks = 3

func filesFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "files", EnvVars: flags.Env("files"),
			Usage: "give the guest the files in a directory, as `DIR[:/PATH]`; the default path is /. Each instance has a copy that it " +
				"may change, and that is lost when it ends; repeatable",
		},
		&cli.StringFlag{
			Name: "scratch", Value: "64MiB", EnvVars: flags.Env("scratch"),
			Usage: "how much each instance may write to its files and to /tmp, a `SIZE`",
		},
	}
}

// directory is a value of --files.
type directory struct {
	dir  string // on this machine
	path string // for the guest
}

func parseDirectory(given string) directory {
	if at := strings.LastIndex(given, ":/"); at > 1 || at == 1 && os.PathSeparator == '/' { // not C:/
		return directory{dir: given[:at], path: path.Clean(given[at+1:])}
	}
	return directory{dir: given, path: "/"}
}

func parseFiles(c *cli.Context) ([]directory, error) {
	var all []directory
	for _, given := range c.StringSlice("files") {
		d := parseDirectory(given)
		if info, err := os.Stat(d.dir); err != nil {
			return nil, usage.Errorf(c, "--files %s: %s", given, err)
		} else if !info.IsDir() {
			return nil, usage.Errorf(c, "--files %s: %s is not a directory", given, d.dir)
		}
		all = append(all, d)
	}
	return all, nil
}

// packFiles packs the directories of a request, and adds them to its spec.
func packFiles(c *client.Client, req *startRequest) (packed []*moduleFile, err error) {
	defer func() {
		if err != nil {
			closeAll(packed)
		}
	}()
	req.spec.Files = nil
	if req.static != "" {
		file, err := packDirectory(c, req.static, files.Packing{Timeless: true, Public: true})
		if err != nil {
			return nil, err
		}
		packed, req.spec.ModuleHash = append(packed, file), file.hash
	}
	for _, d := range req.directories {
		file, err := packDirectory(c, d.dir, files.Packing{Timeless: req.timeless})
		if err != nil {
			return packed, err
		}
		packed = append(packed, file)
		req.spec.Files = append(req.spec.Files, &pb.FileMount{Path: d.path, FilesHash: file.hash})
	}
	return packed, nil
}

func closeAll(packed []*moduleFile) {
	for _, file := range packed {
		_ = file.Close()
		_ = os.Remove(file.Name())
	}
}

// packDirectory packs a directory into a temporary file.
func packDirectory(c *client.Client, dir string, how files.Packing) (_ *moduleFile, err error) {
	to, err := os.CreateTemp("", "wasmatrix-files-*")
	if err != nil {
		return nil, fmt.Errorf("pack %s: %w", dir, err)
	}
	file := &moduleFile{File: to, shown: dir}
	defer func() {
		if err != nil {
			closeAll([]*moduleFile{file})
		}
	}()
	progress := c.IO.Progress()
	defer progress.End()
	sum := sha256.New()
	packed, err := how.Pack(io.MultiWriter(to, sum, writerFunc(func(b []byte) {
		file.size += int64(len(b))
		progress.Show("packing %s: %s", dir, output.Size(uint64(file.size)))
	})), dir, maxModule)
	if large, ok := errors.AsType[*files.TooLargeError](err); ok {
		return nil, rpc.Errorf(rpc.ResourceExhausted, "%s: %w", dir, large)
	}
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if how.Public && packed.Files == 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s has no files to serve; names that begin with a dot don't count", dir)
	}
	if out := packed.Outside; len(out) > 0 {
		names := strings.Join(out[:min(len(out), shownLinks)], ", ")
		if more := len(out) - shownLinks; more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		who := "the guest"
		if how.Public {
			who = "requests"
		}
		c.IO.Note("%s can't follow symbolic links that lead out of %s: %s", who, dir, names)
	}
	file.hash = hashPrefix + hex.EncodeToString(sum.Sum(nil))
	return file, nil
}

type writerFunc func([]byte)

func (w writerFunc) Write(b []byte) (int, error) {
	w(b)
	return len(b), nil
}

// ensureAll makes sure that the node at --addr stores all of these, and returns the nodes known to
// have them.
func ensureAll(ctx context.Context, c *client.Client, all []*moduleFile) (holders []string, err error) {
	for _, file := range all {
		more, err := ensureFile(ctx, c, file)
		if err != nil {
			return nil, err
		}
		holders = append(holders, more...)
	}
	return holders, nil
}

// pushAll uploads all of these, even if the node at --addr has them.
func pushAll(ctx context.Context, c *client.Client, all []*moduleFile) (holders []string, err error) {
	for _, file := range all {
		more, err := pushFile(ctx, c, file)
		if err != nil {
			return nil, err
		}
		holders = append(holders, more...)
	}
	return holders, nil
}
