package hosts

import (
	"encoding/base64"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/deploy"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// scripted returns the hosts of a command without a terminal.
func scripted(args ...string) *Fleet {
	var line flag.FlagSet
	for _, name := range []string{"plan", "yes", "keep-data"} {
		line.Bool(name, false, "")
	}
	if err := line.Parse(args); err != nil {
		panic(err)
	}
	c := client.New(cli.NewContext(&cli.App{Writer: io.Discard, ErrWriter: io.Discard}, &line, nil))
	return &Fleet{c: c, hosts: three()}
}

func sh(t *testing.T, script string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "sh", append([]string{"-euc", script, "sh"}, args...)...).Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

func TestNodeCannotAddLinesToTheSurvey(t *testing.T) {
	say := regexp.MustCompile(`say\(\).*\n`).FindString(surveyScript)
	contains(t, sh(t, say+`say node "$1"`, "1\nbinary=/x"), "node=1binary=/x\n")
	contains(t, new(host).readSurvey("binary=/a\nnode=1\nbinary=/x"), `"binary" twice`)
}

func TestCommandsOnAHostUseOnlyTheSocket(t *testing.T) {
	contains(t, sh(t, ownCommand, "sh", "/data", "-c", `echo "$WASMATRIX_ADDR"`), rpc.SocketScheme+rpc.SocketPath("/data"))
}

func TestOwnUnitIsNotCustom(t *testing.T) {
	contains(t, (&host{facts: facts{service: deploy.Unit}}).customUnit(), "false")
}

func TestNewNodesExposeAppsNoFurtherThanTheFirst(t *testing.T) {
	s := &setup{Fleet: scripted()}
	s.first = s.hosts[0]
	contains(t, ingressBind(s.first), "0.0.0.0")
	s.first.pid = "7"
	for text, want := range map[string]any{
		"{bind: 10.0.0.1, ingress-bind: 0.0.0.0}":    "0.0.0.0",
		"{bind: 10.0.0.1, ingress-bind: 100.64.0.1}": "127.0.0.1",
		"{bind: 0.0.0.0, ingress-bind: 127.0.0.2}":   "127.0.0.2",
		"{bind: 0.0.0.0}":                            "0.0.0.0",
		"{bind: 10.0.0.1}":                           nil,
		"{}":                                         "127.0.0.1",
	} {
		var err error
		if s.first.config, err = parseConfig(text); err == nil {
			err = s.chooseSettings()
		}
		if got := s.settingsOf(s.hosts[1])["ingress-bind"]; err != nil || got != want {
			t.Errorf("%s: got %v and %v, want %v", text, got, err, want)
		}
	}
	s.first.config.values = settings{"ingress-tls": "/certs"}
	contains(t, s.chooseSettings(), "would serve plain HTTP")
}

// Events were lost whenever a new node was the leader.
func TestNewNodesDoNotStartWithoutSharedSettingsUnasked(t *testing.T) {
	s := &setup{Fleet: scripted()}
	s.first = s.hosts[0]
	if err := s.allowMissingSettings(t.Context()); err != nil {
		t.Error(err)
	}
	s.first.config.values = settings{"event-webhook": "https://events.test/"}
	contains(t, s.allowMissingSettings(t.Context()), "without the settings event-webhook")
}

func TestUnfitHostsAreRefused(t *testing.T) {
	for want, f := range map[string]facts{
		"<nil>":                   {memory: 900 << 20, disk: 2 << 30, systemd: 247},
		"at least 1 GB":           {memory: 512 << 20, disk: 2 << 30},
		"a node needs at least 2": {memory: 1 << 30, disk: 2<<30 - 1},
		"it has systemd 246":      {memory: 1 << 30, disk: 2 << 30, systemd: 246},
	} {
		contains(t, checkHost(&host{facts: f}), want)
	}
}

func TestWrongClockIsRefusedButASlowAnswerIsNot(t *testing.T) {
	all := three()
	offsets := map[*host]time.Duration{all[1]: 4 * time.Second, all[2]: -2 * time.Second}
	contains(t, checkSkew(all, offsets, offsets), "the clock of b is 6s ahead of that of c")
	contains(t, checkSkew(all, map[*host]time.Duration{all[1]: -time.Minute}, map[*host]time.Duration{all[1]: time.Minute}), "<nil>")
}

func TestEachReplacedLoginIsKept(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	s := &setup{Fleet: scripted()}
	for _, token := range []string{"first", "second"} {
		s.login = &destination.Session{Token: token}
		contains(t, []error{s.login.Write(), s.keepLogin()}, "[<nil> <nil>]")
	}
	path, _ := destination.SessionPath()
	if copies, err := filepath.Glob(path + ".*"); len(copies) != 2 {
		t.Errorf("got %v and %v, want two copies", copies, err)
	}
}

func TestTypedPasswordIsNotSentToTheNextHost(t *testing.T) {
	t.Setenv("WASMATRIX_SUDO_PASSWORD", "")
	f := scripted()
	f.password = "that of a"
	_, err := f.askPassword(t.Context(), "b", 0)
	contains(t, err, "sudo needs a password")
}

func TestRepeatedUpgradeAsksBeforeItStopsInstances(t *testing.T) {
	u := &upgrade{Fleet: scripted(), members: []api.Member{{State: "draining"}}}
	contains(t, u.drain(t.Context(), u.hosts[0]), "<nil>")
	u.members[0].Instances = 1
	contains(t, u.drain(t.Context(), u.hosts[0]), "add --yes")
}

// answersAsNodeA replaces ssh, because a removal needs root and systemd. The host runs the node
// with the id a, which the cluster knows at 10.0.0.1. It notes the changes that it is asked for.
const answersAsNodeA = `#!/bin/sh
read -r mark script || exit 0
echo "$mark"; echo "$mark" >&2
case "$script" in
*"say machine"*) printf '%s\n' memory=1 disk=1 room=1 pid=7 node=a cluster=c files=x "config=$CONFIG" ;;
*"'members'"*) echo '[{"node_id": "a", "name": "a", "gossip_addr": "10.0.0.1:7400"}, {"node_id": "b"}]' ;;
*"'node' 'remove'"*) printf 'remove ' >>"$CHANGES"; echo '{}' ;;
*-delete*) printf 'delete ' >>"$CHANGES" ;;
*) echo root ;;
esac
`

func TestRemovalChangesOnlyWhatWasAgreed(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(answersAsNodeA), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	for _, c := range []struct{ flags, address, result, changes string }{
		{"--yes", "10.0.0.1", "<nil>", "remove delete "},
		{"--yes --plan", "10.0.0.1", "<nil>", ""},
		{"--keep-data", "10.0.0.1", "<nil>", "remove "},
		{"", "10.0.0.1", "add --yes", ""},
		{"--yes", "10.0.0.9", "it has the id of node a at 10.0.0.1", ""}, // its disk is a copy
	} {
		notes := filepath.Join(t.TempDir(), "changes")
		t.Setenv("CHANGES", notes)
		t.Setenv("CONFIG", base64.StdEncoding.EncodeToString([]byte("bind: "+c.address)))
		f := scripted(strings.Fields(c.flags + " host")...)
		f.hosts = nil
		contains(t, Remove(t.Context(), f), c.result)
		f.close(t.Context())
		if got := sh(t, `touch "$1"; cat "$1"`, notes); got != c.changes {
			t.Errorf("with %q at %s, the changes are %q, want %q", c.flags, c.address, got, c.changes)
		}
	}
}
