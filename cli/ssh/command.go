package ssh

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// common turns off what people configure for interactive sessions, and ends dead connections.
var common = []string{
	"-T", "-a", "-x", "-o", "RemoteCommand=none", "-o", "ClearAllForwardings=yes", "-o", "PermitLocalCommand=no",
	"-o", "ConnectTimeout=20", "-o", "ServerAliveInterval=15",
}

// Command returns the command that runs ssh. A target is [USER@]HOST[:PORT] or an ssh:// URL, and
// HOST may be an alias. The options override the common ones.
func Command(ctx context.Context, target string, options []string, remote ...string) (*exec.Cmd, error) {
	where, err := arguments(target)
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, "ssh", slices.Concat(options, common, where, remote)...) //nolint:gosec // the target follows --
	if cmd.Err != nil {
		return nil, fmt.Errorf("%w; install the client of OpenSSH", cmd.Err)
	}
	cmd.WaitDelay = 5 * time.Second // a proxy command may keep the pipes open
	return cmd, nil
}

// arguments returns the arguments that make ssh connect to a target.
func arguments(target string) (args []string, err error) {
	invalid := fmt.Errorf("%q is not a host: want USER@HOST, USER@HOST:PORT, or an alias from your ssh configuration", target)
	rest := strings.TrimSuffix(strings.TrimPrefix(target, "ssh://"), "/")
	at := strings.LastIndex(rest, "@") + 1
	user, host := rest[:at], rest[at:]
	if name, port, err := net.SplitHostPort(host); err == nil {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return nil, invalid
		}
		host, args = name, []string{"-p", port}
	}
	host = strings.Trim(host, "[]")
	// Older versions of ssh paste the names into a ProxyCommand, which a shell runs.
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("@.:_-+%/", r)
	}
	if host == "" || user == "@" || host[0] == '-' || rest[0] == '-' || strings.ContainsFunc(user+host, special) {
		return nil, invalid
	}
	return append(args, "--", user+host), nil
}
