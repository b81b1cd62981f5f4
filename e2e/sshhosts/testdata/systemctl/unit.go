package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	unitName = "wasmatrix.service"
	unitPath = "/etc/systemd/system/" + unitName
)

var (
	// applied are the settings whose values this program reads.
	applied = strings.Fields(`ExecStart RestartSec WatchdogSec TimeoutStopSec StateDirectory StateDirectoryMode Environment
		LoadCredential SetCredential CapabilityBoundingSet AmbientCapabilities UMask RestartPreventExitStatus ReadWritePaths
		SupplementaryGroups`)
	// assumed are implemented for one value, so the unit must have them.
	assumed = strings.Fields(`Type=notify Restart=on-failure StartLimitIntervalSec=0 KillSignal=SIGTERM DynamicUser=yes
		NoNewPrivileges=yes PrivateMounts=yes PrivateTmp=yes ProtectHome=yes ProtectSystem=strict WantedBy=multi-user.target`)
	// skipped have no effect here.
	skipped = strings.Fields(`Description Documentation Wants After NotifyAccess ExecReload OOMPolicy LimitNOFILE DevicePolicy
		KeyringMode LockPersonality PrivateDevices ProtectClock ProtectControlGroups ProtectHostname ProtectKernelLogs
		ProtectKernelModules ProtectKernelTunables ProtectProc RemoveIPC RestrictAddressFamilies RestrictNamespaces
		RestrictRealtime RestrictSUIDSGID SystemCallArchitectures SystemCallErrorNumber SystemCallFilter`)
)

// unit holds the values of each setting.
type unit map[string][]string

func readUnit() (unit, error) {
	dropIns, _ := filepath.Glob(unitPath + ".d/*.conf")
	u, missing := unit{}, slices.Clone(assumed)
	for _, path := range append([]string{unitPath}, dropIns...) {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		for line := range strings.SplitSeq(strings.ReplaceAll(string(text), "%n", unitName), "\n") {
			switch key, value, _ := strings.Cut(line, "="); {
			case line == "" || line[0] == '#' || line[0] == '[' || slices.Contains(skipped, key):
			case slices.Contains(assumed, line):
				missing = slices.DeleteFunc(missing, func(setting string) bool { return setting == line })
			case slices.Contains(applied, key) && value != "" && !strings.ContainsAny(value, `%$"'`):
				u[key] = append(u[key], value)
			default:
				return nil, refuse(line)
			}
		}
	}
	if len(missing) > 0 {
		return nil, refuse(fmt.Sprint("a unit without ", missing))
	}
	return u, nil
}

func (u unit) last(key string) string {
	if len(u[key]) == 0 {
		check(refuse("a unit without " + key))
	}
	return u[key][len(u[key])-1]
}

func (u unit) duration(key string) time.Duration {
	d, err := time.ParseDuration(u.last(key))
	check(err)
	return d
}

// restartsAfter reports whether the service is started again after its process has ended.
func (u unit) restartsAfter(err error) bool {
	ended, failed := errors.AsType[*exec.ExitError](err)
	return failed && !slices.Contains(u["RestartPreventExitStatus"], strconv.Itoa(ended.ExitCode()))
}

// capabilities returns a set in the form of setpriv.
func (u unit) capabilities(key string) string {
	return "-all" + strings.ToLower(strings.NewReplacer("CAP_", ",+", " ", "").Replace(strings.Join(u[key], "")))
}

// sandbox prepares the files as systemd does for a dynamic user, and then becomes the service.
const sandbox = `set -e
state=$1 mode=$2 mask=$3 writable=$4 user=61234
shift 4
mkdir -p /var/lib/private
[ -L "/var/lib/$state" ] || [ ! -d "/var/lib/$state" ] || mv -T "/var/lib/$state" "/var/lib/private/$state"
mkdir -p -m "$mode" "/var/lib/private/$state"
[ -L "/var/lib/$state" ] || ln -s "private/$state" "/var/lib/$state"
chmod 711 /var/lib/private
chown -R $user:$user "/var/lib/private/$state" "$CREDENTIALS_DIRECTORY"
mount --bind "/var/lib/private/$state" "/var/lib/private/$state"
for dir in $writable; do [ ! -d "${dir#-}" ] || mount --bind "${dir#-}" "${dir#-}"; done
for dir in /tmp /var/tmp; do mount -t tmpfs tmpfs $dir; done
for dir in /root /home; do mount -t tmpfs -o mode=0 tmpfs $dir; done
for dir in / /run; do mount -o remount,bind,ro $dir; done
umask "$mask"
WATCHDOG_PID=$$ exec setpriv --reuid $user --regid $user --no-new-privs "$@"`

// command writes the credentials, and returns the command that starts the service.
func (u unit) command() *exec.Cmd {
	const credentials = "/run/credentials/" + unitName
	check(os.RemoveAll(credentials))
	check(os.MkdirAll(credentials, 0o755))
	values := map[string]string{}
	for _, setting := range u["SetCredential"] {
		name, value, _ := strings.Cut(setting, ":")
		values[name] = strings.ReplaceAll(value, `\n`, "\n")
	}
	for _, setting := range u["LoadCredential"] {
		name, path, _ := strings.Cut(setting, ":")
		if value, err := os.ReadFile(path); err == nil || values[name] == "" {
			check(err)
			values[name] = string(value)
		}
	}
	for name, value := range values {
		check(os.WriteFile(filepath.Join(credentials, name), []byte(value), 0o400))
	}
	ambient, groups := u.capabilities("AmbientCapabilities"), "--clear-groups"
	if len(u["SupplementaryGroups"]) > 0 {
		groups = "--groups=" + strings.Join(u["SupplementaryGroups"], ",")
	}
	cmd := exec.Command("sh", append([]string{
		"-c", sandbox, "sh", u.last("StateDirectory"), u.last("StateDirectoryMode"), u.last("UMask"),
		strings.Join(u["ReadWritePaths"], " "), groups,
		"--bounding-set", u.capabilities("CapabilityBoundingSet"), "--inh-caps", ambient, "--ambient-caps", ambient,
	}, strings.Fields(u.last("ExecStart"))...)...)
	cmd.Env = append([]string{
		"PATH=" + os.Getenv("PATH"), "NOTIFY_SOCKET=" + notifySocket, "CREDENTIALS_DIRECTORY=" + credentials,
		fmt.Sprint("WATCHDOG_USEC=", u.duration("WatchdogSec").Microseconds()),
	}, strings.Fields(strings.Join(u["Environment"], " "))...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Unshareflags: syscall.CLONE_NEWNS}
	return cmd
}
