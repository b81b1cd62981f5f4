package ssh

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// keptFor is how long an unused connection stays open. `ufw limit` counts those of 30 seconds.
const keptFor = "1m"

// Reuse returns the options with which ssh leaves its connection open for the next commands, or
// uses the one that is open. It returns none if the user's configuration has a ControlPath, or if
// there is no place for a socket.
func Reuse(ctx context.Context, target string) []string {
	settings, err := settingsOf(ctx, target)
	cache, homeless := os.UserCacheDir()
	if err != nil || homeless != nil || strings.Contains("\n"+settings, "\ncontrolpath ") || runtime.GOOS == "windows" {
		return nil
	}
	machine, _ := os.Hostname() // several may share a home directory
	sum := sha256.Sum256(fmt.Append(nil, machine, os.Getuid(), settings))
	path := filepath.Join(cache, "wasmatrix", "ssh", fmt.Sprintf("%.8x", sum))
	if strings.ContainsAny(path, " \t\n\"'\\%$") || !takesSocket(ctx, path) { // ssh would interpret these
		return nil
	}
	return []string{"-o", "ControlMaster=auto", "-o", "ControlPersist=" + keptFor, "-o", "ControlPath=" + path}
}

// takesSocket reports whether ssh can listen at a path, in a directory that only the user can
// enter. ssh first uses a name that is 17 bytes longer.
func takesSocket(ctx context.Context, path string) bool {
	dir := filepath.Dir(path)
	if os.MkdirAll(dir, 0o700) != nil || os.Chmod(dir, 0o700) != nil { //nolint:gosec // a directory
		return false
	}
	ln, err := new(net.ListenConfig).Listen(ctx, "unix", fmt.Sprintf("%s.%016d", path, os.Getpid()))
	return err == nil && ln.Close() == nil
}

// settingsOf returns the user's configuration for a target, as lines of KEY VALUE.
func settingsOf(ctx context.Context, target string) (string, error) {
	cmd, err := Command(ctx, target, []string{"-G"})
	if err != nil {
		return "", err
	}
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("read the configuration with `ssh -G`: %w", err)
	}
	return string(out), nil
}
