package cli

import (
	"errors"
	"io"
	"os"

	"github.com/charmbracelet/x/term"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// openModuleOrStdin opens the module in a file or on standard input.
func openModuleOrStdin(c *client.Client, module string) (*moduleFile, error) {
	if module == localfile.Stdio {
		return openStdin(c.App.Reader)
	}
	return openModule(module)
}

// openStdin opens the module on standard input. It copies it to a temporary file first, because a
// module is read more than once.
func openStdin(in io.Reader) (_ *moduleFile, err error) {
	if f, ok := in.(*os.File); ok && term.IsTerminal(f.Fd()) {
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"standard input is a terminal: pipe a module into the command, or give its file instead of -")
	}
	spool, err := os.CreateTemp("", "wasmatrix-module-")
	if err != nil {
		return nil, rpc.Errorf(rpc.Internal, "store the module from standard input: %w", err)
	}
	defer func() { err = errors.Join(err, os.Remove(spool.Name())) }() // it stays readable while it is open
	size, err := io.Copy(spool, io.LimitReader(in, maxModule+1))
	err = errors.Join(err, spool.Close())
	switch {
	case err != nil:
		return nil, rpc.Errorf(rpc.InvalidRequest, "read the module from standard input: %w", err)
	case size == 0:
		return nil, rpc.Errorf(rpc.InvalidRequest, "standard input is empty, not a WebAssembly module")
	case size > maxModule:
		return nil, rpc.Errorf(rpc.InvalidRequest, "the module on standard input is larger than %s, the maximum size of a module",
			output.Size(maxModule))
	}
	file, err := openModule(spool.Name())
	if err == nil {
		file.shown = "the module"
	}
	return file, err
}
