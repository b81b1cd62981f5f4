package hosts

import (
	"cmp"
	"context"
	_ "embed" // for the survey
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/ssh"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc"
)

//go:embed survey.sh
var surveyScript string

const (
	// mainPID prints the id of the node's process, or 0.
	mainPID = "systemctl show --property MainPID --value wasmatrix.service"
	// lastReady prints a number that changes whenever the node has joined after a start.
	lastReady = "systemctl show --property ActiveEnterTimestampMonotonic --value wasmatrix.service"
	// restart doesn't wait, since systemd lets a node try to join forever.
	restart = "systemctl restart --no-block wasmatrix.service"
	// ownCommand runs the binary $1 as a client of the node with the data directory $2. Snapshots
	// need temporary files, and /tmp may be in memory. Without an address, the client would fall back
	// to a port that any user of the host can open.
	ownCommand = `binary=$1; export WASMATRIX_DATA_DIR="$2" WASMATRIX_ADDR="unix:$2/node.sock"; shift 2
		export XDG_CONFIG_HOME=/nonexistent TMPDIR=/var/tmp; unset WASMATRIX_TOKEN WASMATRIX_OUTPUT; exec "$binary" "$@"`

	pollEvery = 500 * time.Millisecond
	// maxAbsences is how many polls may find no process before a node counts as failed.
	maxAbsences = 30
	// restartAbsences is how many may find none during an orderly restart.
	restartAbsences = 3
)

// host is a machine that the user reaches with ssh.
type host struct {
	target string // as the user wrote it
	shell  *ssh.Shell
	facts

	source *binary // what the host should run
	staged bool    // it may have files in stageDir
	unkept bool    // an upgrade has replaced its binary without a copy

	name    string       // of its node
	addr    netip.Addr   // at which other nodes reach it
	addrs   []netip.Addr // of its interfaces
	outside netip.Addr   // at which ssh reaches it, if that is public
	moves   bool         // its node gets another address than former
	former  netip.Addr
}

// facts is the result of a survey.
type facts struct {
	machine  string // equal for two targets of the same host
	hostname string
	arch     string // as GOARCH
	firewall string // ufw, firewalld or empty
	memory   uint64 // bytes
	disk     uint64 // free bytes for data
	room     uint64 // free bytes for programs
	systemd  int    // its version; 0 if unknown
	config   config

	binary    string // its path; empty if there is none
	installed string // the checksum of that file
	running   string // the checksum of the node's program
	file      string // the device, inode and owner of that program
	pid       string // empty unless systemd runs a node
	disabled  bool   // the unit does not start at boot
	service   string // the commands and variables of the unit and its drop-ins

	dataDir   string
	hasData   bool
	nodeID    string
	clusterID string // empty until the node has joined
}

// architectures translates the names of uname that differ from Go's.
var architectures = map[string]string{"x86_64": "amd64", "aarch64": "arm64", "armv7l": "arm", "i686": "386"}

func (h *host) survey(ctx context.Context) error {
	out, err := h.shell.Output(ctx, surveyScript)
	if err != nil {
		return err
	}
	return h.readSurvey(out)
}

func (h *host) readSurvey(out string) error {
	said := map[string]string{}
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		if _, twice := said[key]; twice && key != "" {
			return fmt.Errorf("its description has %q twice", key)
		}
		said[key] = value
	}
	text, err := base64.StdEncoding.DecodeString(said["config"])
	service, wrong := base64.StdEncoding.DecodeString(said["service"])
	err = cmp.Or(err, wrong)
	size := func(key string) uint64 {
		kib, wrong := strconv.ParseUint(said[key], 10, 64)
		err = cmp.Or(err, wrong)
		return kib << 10
	}
	h.facts = facts{
		machine: said["machine"], hostname: said["hostname"], arch: cmp.Or(architectures[said["arch"]], said["arch"]),
		firewall: said["firewall"], memory: size("memory"), disk: size("disk"), room: size("room"),
		binary: said["binary"], installed: said["installed"], running: said["running"], file: said["file"], pid: said["pid"],
		disabled: said["unit"] == "disabled", service: string(service),
		dataDir: said["data"], hasData: said["files"] != "", nodeID: said["node"], clusterID: said["cluster"],
	}
	if err != nil {
		return fmt.Errorf("read its description: %w", err)
	}
	h.systemd, _ = strconv.Atoi(said["systemd"])
	h.config, err = parseConfig(string(text))
	return err
}

// empty reports whether the host has never started a node.
func (h *host) empty() bool { return !h.hasData && h.pid == "" }

// These match the lines of a unit that may say where a node's data is, and those of our own unit.
var (
	placesData = regexp.MustCompile(`^ExecStart *=.|^EnvironmentFile|WASMATRIX_(DATA_DIR|CONFIG)=`)
	usualPlace = regexp.MustCompile(`^(ExecStart=\S+/wasmatrix agent --config ` + regexp.QuoteMeta(configFile) +
		`|Environment=WASMATRIX_DATA_DIR=/var/lib/wasmatrix)$`)
)

// customUnit reports whether a stopped node may have data where the survey doesn't look.
func (h *host) customUnit() bool {
	for line := range strings.Lines(h.service) {
		if line = strings.TrimSpace(line); placesData.MatchString(line) && !usualPlace.MatchString(line) {
			return true
		}
	}
	return false
}

// member reports whether the host runs a node that has joined a cluster.
func (h *host) member() bool { return h.clusterID != "" && h.pid != "" }

// openProgram is the path of a node's program in a script that begins with [host.open].
const openProgram = "/proc/self/fd/9"

// program returns the path of the node's own binary, also if another one is installed already. A
// script that uses the path must begin with [host.open].
func (h *host) program() string {
	if h.pid != "" && h.running != h.installed {
		return openProgram
	}
	return h.binary
}

// open returns the commands that make a path from [host.program] valid. They fail unless the node
// still runs the file that the survey has checked: a hostile node must not choose what root runs.
func (h *host) open(path string) string {
	if path != openProgram {
		return ""
	}
	return fmt.Sprintf(`if ! command exec 9</proc/%s/exe || [ "$(stat -L -c %%d:%%i:%%u %s)" != %q ]; then
			echo "the node has restarted or changed its program; check the host, and run the command again" >&2; exit 1
		fi
		`, h.pid, openProgram, h.file)
}

// ask runs a command of wasmatrix on the host, and decodes its output.
func (h *host) ask(ctx context.Context, answer any, args ...string) error {
	path := h.program()
	args = slices.Concat([]string{path, h.dataDir}, args, []string{"-o", "json"})
	out, err := h.shell.Output(ctx, h.open(path)+ownCommand, args...)
	if err == nil {
		return json.Unmarshal([]byte(out), answer)
	}
	var said api.Error
	if json.Unmarshal([]byte(err.Error()), &said) != nil || said.Message == "" {
		return err
	}
	return rpc.Errorf(rpc.Code(said.ErrorCode), "%s", said.Message)
}

// messageOf returns the message of an error in JSON, and any other text as it is.
func messageOf(text string) string {
	var e struct{ Message string }
	_ = json.Unmarshal([]byte(text), &e) // it may be plain text
	return cmp.Or(e.Message, text)
}

// in returns the host's node among the members.
func (h *host) in(members []api.Member) (api.Member, bool) {
	i := slices.IndexFunc(members, func(m api.Member) bool { return m.NodeID == h.nodeID })
	if i < 0 {
		return api.Member{}, false
	}
	return members[i], true
}

func live(m api.Member) bool { return m.State != "dead" && m.State != "left" }

var (
	errNotJoined = errors.New("it hasn't joined the cluster")
	errExits     = errors.New("it exits after its start")
)

// ready returns an error unless the node knows a leader and has current copies of the data.
func (h *host) ready(ctx context.Context) error {
	var members []api.Member
	if err := h.ask(ctx, &members, "members"); err != nil {
		return err
	}
	m, ok := h.in(members)
	if !ok || !live(m) {
		return errNotJoined
	}
	ip, port, err := net.SplitHostPort(m.HTTPAddr)
	if err != nil {
		return err
	}
	if bind, err := netip.ParseAddr(h.config.get("bind")); err == nil { // behind NAT, a firewall may close the advertised address
		ip = bind.String()
	}
	// Minimal images have bash, but neither curl nor wget.
	out, err := h.shell.Output(ctx,
		`timeout 20 bash -c 'exec 3<>"/dev/tcp/$0/$1" && printf "GET /readyz HTTP/1.0\r\n\r\n" >&3 && cat <&3' "$@"`, ip, port)
	if err != nil || strings.HasPrefix(out, "HTTP/1.0 200 ") {
		return err
	}
	_, body, _ := strings.Cut(out, "\r\n\r\n")
	return fmt.Errorf("/readyz says: %s", messageOf(body))
}

// patiently repeats a question for a while, since a node may be starting or a leader changing.
func patiently(ctx context.Context, ask func() error) error {
	for end := time.Now().Add(20 * time.Second); ; {
		if err := ask(); err == nil || time.Now().After(end) || !retry.Pause(ctx, pollEvery) {
			return err
		}
	}
}

// query is like ask, for a command that changes nothing and may be repeated.
func (h *host) query(ctx context.Context, answer any, command string) error {
	return patiently(ctx, func() error { return h.ask(ctx, answer, command) })
}

// await waits until the node is ready, in another process than the old one.
func (h *host) await(ctx context.Context, limit time.Duration, old string) (err error) {
	for end, absences := time.Now().Add(limit), 0; ; {
		var pid string
		switch pid, err = h.shell.Output(ctx, mainPID); {
		case err != nil:
		case pid == "0":
			absences++
			err = errors.New("it doesn't run")
		case pid == old:
			err = errors.New("its old process hasn't ended")
		default:
			if pid == h.pid && h.clusterID == "" { // a survey reads the whole binary
				h.clusterID, err = h.shell.Output(ctx, `if [ -f "$1" ]; then cat "$1"; fi`, h.dataDir+"/cluster-id")
			}
			if pid != h.pid || h.clusterID != "" && h.nodeID == "" {
				err = h.survey(ctx)
			}
			if err == nil && !h.member() {
				err = errNotJoined
			}
			if err == nil {
				err = h.ready(ctx)
			}
		}
		if err == nil {
			return nil
		}
		if absences > maxAbsences || time.Now().After(end) || !retry.Pause(ctx, pollEvery) {
			if absences > restartAbsences && ctx.Err() == nil {
				err = errExits
			}
			break
		}
	}
	log, _ := h.shell.Output(ctx, "journalctl -u wasmatrix -n 8") // the error below matters more
	return fmt.Errorf("the node isn't ready: %w. See `journalctl -u wasmatrix` there:\n%s", err, log)
}
