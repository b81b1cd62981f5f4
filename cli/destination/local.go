package destination

import (
	"cmp"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// systemDir is the data directory of a node that runs as root, or as a service.
const systemDir = "/var/lib/wasmatrix"

// DataDir returns the default data directory.
func DataDir() (string, error) {
	if os.Geteuid() == 0 {
		return systemDir, nil
	}
	if dir := os.Getenv("XDG_DATA_HOME"); filepath.IsAbs(dir) { // the XDG specification says to ignore relative paths
		return filepath.Join(dir, "wasmatrix"), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(home, ".local", "share", "wasmatrix"), nil
}

// LocalDir returns the data directory in which commands look for a node.
func LocalDir() (string, error) {
	if dir := os.Getenv(flags.EnvName("data-dir")); dir != "" {
		return dir, nil
	}
	return DataDir()
}

// DevSocket returns the link in a data directory by which commands find `wasmatrix dev`.
func DevSocket(dir string) string { return filepath.Join(dir, "dev.sock") }

// socketOf returns the address of NameLocal or NameDev in a data directory.
func socketOf(name, dir string) string {
	if name == NameDev {
		return rpc.SocketScheme + DevSocket(dir)
	}
	return rpc.SocketScheme + rpc.SocketPath(dir)
}

// HasNode reports whether a directory has the data of a node.
func HasNode(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "node-id"))
	return err == nil
}

// someone stands for a user whose name is unknown.
const someone = "another user"

// closedNode returns an error if there is a node on this host that this user may not use.
func closedNode() error {
	own, _ := LocalDir() // without a home directory, there is only the other one
	return cmp.Or(closedSocket(rpc.SocketPath(own)), closedSocket(rpc.SocketPath(systemDir)))
}

// closedSocket returns an error that names the owner of a node's socket, if this user may not open
// it.
func closedSocket(path string) error {
	conn, err := net.Dial("unix", path)
	if err == nil {
		return conn.Close()
	}
	if !errors.Is(err, fs.ErrPermission) {
		return nil
	}
	sudo := "run the command with sudo"
	if path != rpc.SocketPath(systemDir) { // where root doesn't look
		sudo += " and --addr " + rpc.SocketScheme + path
	}
	return rpc.Errorf(rpc.PermissionDenied, "only %s can use the node on this host (%s): %s, or sign in with `wasmatrix login`",
		ownerOf(path), path, sudo)
}

// ownerOf returns the name of a file's owner. If this user can't even see the file, that is the
// owner of the directory that hides it.
func ownerOf(path string) string {
	for {
		info, err := os.Lstat(path)
		if err == nil {
			return ownerIn(info)
		}
		above := filepath.Dir(path)
		if above == path {
			return someone
		}
		path = above
	}
}
