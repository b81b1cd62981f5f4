package upload

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/charmbracelet/x/term"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/oci"
	"github.com/wasmatrix/wasmatrix/cli/output"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// HashPrefix begins the hash of a module.
	HashPrefix = "sha256:"
	// MaxModule is the maximum size of a module.
	MaxModule = 256 << 20
	// leastDigits is the minimum length of an abbreviated hash, so that a typo doesn't run another
	// module.
	leastDigits = 4
	// A push extends --timeout by the time that the module takes at pushRate, in bytes per second.
	pushRate = 1 << 20
)

var hashPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// IsHash reports whether s is the complete hash of a module.
func IsHash(s string) bool { return hashPattern.MatchString(s) }

// File is a module on the local disk, or a packed directory.
type File struct {
	IsPool bool // it was built from a Go program that has turned out to be a server

	*os.File

	Hash  string
	Size  int64
	Shown string     // its name for the user
	Image *oci.Image // where it was pulled from, or nil

	container oci.Container         // of the image
	pack      func() (*File, error) // is set in place of File until the content is needed
}

// IsHashBeginning reports whether s is an abbreviated hash and not the name of an existing file.
func IsHashBeginning(s string) bool {
	digits, ok := strings.CutPrefix(s, HashPrefix)
	if !ok || len(digits) < leastDigits || len(digits) >= 64 || strings.Trim(digits, "0123456789abcdef") != "" {
		return false
	}
	_, err := os.Stat(s)
	return err != nil
}

// WholeHash returns the hash of the only module in the cluster that starts with beginning.
func WholeHash(ctx context.Context, c *client.Client, beginning string) (string, error) {
	resp, err := client.Ask(ctx, c, c.Catalog.ListCatalog, &pb.ListCatalogRequest{})
	if err != nil {
		return "", err
	}
	var found []string
	for _, m := range resp.GetModules() {
		if strings.HasPrefix(m.GetModule().GetModuleHash(), beginning) {
			found = append(found, m.GetModule().GetModuleHash())
		}
	}
	switch silent := resp.GetSilentNodes(); {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", rpc.Errorf(rpc.InvalidRequest, "%q matches %d modules (%s …); give more digits",
			beginning, len(found), strings.Join(found[:2], ", "))
	case len(silent) > 0:
		return "", rpc.Errorf(rpc.ModuleNotFound, "no module starts with %s, but %s did not answer; run `wasmatrix module ls`",
			beginning, strings.Join(silent, ", "))
	default:
		return "", rpc.Errorf(rpc.ModuleNotFound, "no module starts with %s; run `wasmatrix module ls`", beginning)
	}
}

// OpenModule opens a module's file and hashes it.
func OpenModule(path string) (_ *File, err error) {
	if strings.HasPrefix(path, HashPrefix) {
		if _, err := os.Stat(path); err != nil {
			return nil, rpc.Errorf(rpc.InvalidRequest, "%q is not a hash: use sha256: and up to 64 lower-case hex digits", path)
		}
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "read the module: %w%s", err, oci.Hint(path))
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
	if info, err := f.Stat(); err != nil || info.IsDir() {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is a directory, not a WebAssembly module", path)
	}
	sum := sha256.New()
	size, err := io.Copy(sum, io.LimitReader(f, MaxModule+1))
	switch {
	case err != nil:
		return nil, rpc.Errorf(rpc.InvalidRequest, "read the module: %w", err)
	case size == 0:
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is empty, not a WebAssembly module", path)
	case size > MaxModule:
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is larger than %s, the maximum size of a module", path, output.Size(MaxModule))
	}
	return &File{File: f, Hash: HashPrefix + hex.EncodeToString(sum.Sum(nil)), Size: size, Shown: filepath.Base(path)}, nil
}

// openStdin opens the module on standard input. It copies it to a temporary file first, because a
// module is read more than once.
func openStdin(in io.Reader) (*File, error) {
	if f, ok := in.(*os.File); ok && term.IsTerminal(f.Fd()) {
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"standard input is a terminal: pipe a module into the command, or give its file instead of -")
	}
	return OpenCopy(in, "the module on standard input")
}

// OpenCopy opens a temporary file with a module. what describes it in errors.
func OpenCopy(in io.Reader, what string) (_ *File, err error) {
	spool, err := os.CreateTemp("", "wasmatrix-module-")
	if err != nil {
		return nil, rpc.Errorf(rpc.Internal, "store %s: %w", what, err)
	}
	defer func() { err = errors.Join(err, os.Remove(spool.Name())) }() // it stays readable while it is open
	size, err := io.Copy(spool, io.LimitReader(in, MaxModule+1))
	err = errors.Join(err, spool.Close())
	switch {
	case err != nil:
		return nil, rpc.Errorf(rpc.InvalidRequest, "read %s: %w", what, err)
	case size == 0:
		return nil, rpc.Errorf(rpc.InvalidRequest, "standard input is empty, not a WebAssembly module")
	case size > MaxModule:
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is larger than %s, the maximum size of a module", what,
			output.Size(MaxModule))
	}
	file, err := OpenModule(spool.Name())
	if err == nil {
		file.Shown = "the module"
	}
	return file, err
}
