package hosts

import (
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/tunnel"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// answersFromFiles replaces ssh. Each host is a directory with a file for each kind of question. A
// question without a file fails.
const answersFromFiles = `#!/bin/sh
read -r mark script || exit 0
echo "$mark"; echo "$mark" >&2
while [ "$1" != -- ]; do shift; done
case "$script" in
*"say machine"*) file=survey ;;
*"sha256sum -c"*) exit 0 ;;
*"'members'"*) file=members ;;
*"'drain'"*) file=drain ;;
*"'ps'"*) # each call gets the next line, and later ones the last
	head -n 1 "$HOSTS/$2/ps"; exec sed -i.old '1{$!d;}' "$HOSTS/$2/ps" ;;
*"'dns'"*) file=dns ;;
*"'token' 'ca'"*) file=authority ;;
*"'routes'"*) file=routes ;;
*"agent --help"*) file=help ;;
*--check-config*) file=config ;;
*"'snapshot'"*) file=snapshot ;;
*/readyz*) file=readyz ;;
*MainPID*) file=pid ;;
*"date +%s"*) file=date ;;
*"'installed'"*) file=installed ;;
*vcs*) file=staged ;;
*) exec echo root ;;
esac
exec cat "$HOSTS/$2/$file"
`

// answers holds what hosts say, by HOST/FILE. An empty text stands for a failure.
type answers map[string]string

const (
	surveyed = "memory=1\ndisk=1\nroom=1\nfiles=x\nbinary=installed\n"
	nodeA    = `{"node_id": "a", "name": "a", "state": "alive", "http_addr": "127.0.0.1:1"}`
	nodeB    = `{"node_id": "b", "name": "b", "state": "alive", "http_addr": "127.0.0.1:1"}`
)

// twoNodes returns a command without a terminal, whose hosts a and b are a healthy cluster with
// version 1.1.0, apart from the given answers.
func twoNodes(t *testing.T, line string, changes answers) *Fleet {
	t.Helper()
	dir := t.TempDir()
	write := func(name, content string) {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if content == "" {
			return
		}
		if err := os.WriteFile(path, []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	write("ssh", answersFromFiles)
	for _, name := range []string{"a", "b"} {
		for file, content := range (answers{
			"survey":  surveyed + "pid=7\ncluster=c\nnode=" + name + "\nmachine=" + name,
			"members": "[" + nodeA + "," + nodeB + "]", "readyz": "HTTP/1.0 200 OK", "pid": "7", "drain": "{}", "dns": "{}",
			"authority": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("authority")})),
			"routes":    "[]", "ps": "[]", "config": "valid", "help": "--ingress-port PORT",
			"date": "1000", "installed": "1.1.0,,8", "staged": "1.1.0,,8",
		}) {
			if changed, ok := changes[name+"/"+file]; ok {
				content = changed
			}
			write(name+"/"+file, content)
		}
	}
	t.Setenv("HOSTS", dir)
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	f := scripted(strings.Fields(line)...)
	f.hosts = nil
	t.Cleanup(func() { f.drop(func(*host) bool { return true }) })
	return f
}

// connected is like twoNodes, but has surveyed both hosts.
func connected(t *testing.T, line string, changes answers) *Fleet {
	t.Helper()
	f := twoNodes(t, line, changes)
	if err := f.connect(t.Context(), []string{"a", "b"}); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestUpgradeWaitsForTheRunsInProgressOnAHost(t *testing.T) {
	ps := func(node string, succeeded int) string {
		return fmt.Sprintf(`[{"node_id": %q, "scheduled_runs": {"last_result": "running", "succeeded": %d}}]`+"\n", node, succeeded)
	}
	// The second run has begun after the upgrade came to the host, so the drain waits for it.
	for _, lists := range []string{ps("a", 0) + ps("a", 0) + ps("a", 1), ps("b", 0)} {
		u := &upgrade{Fleet: connected(t, "a b", answers{"a/ps": lists + "unread\n"})}
		contains(t, u.awaitRuns(t.Context(), u.hosts[0]), "<nil>")
		if left, err := os.ReadFile(filepath.Join(os.Getenv("HOSTS"), "a", "ps")); string(left) != "unread\n" {
			t.Errorf("of %q, it has left %q: %v", lists, left, err)
		}
	}
}

func TestUpgradeNeedsEachHostOfOneClusterOnce(t *testing.T) {
	for _, c := range []struct{ line, surveyOfB, want string }{
		{"a b", "pid=7\ncluster=c\nnode=b\nmachine=b", "<nil>"},
		{"", "", "no login leads to a node"},
		{"a", "", "the cluster also has b"},
		{"a b", "pid=7\ncluster=c\nnode=a\nmachine=a", "the same host as a"},
		{"a b", "machine=b", "b has no node of a cluster"},
		{"a b", "pid=7\ncluster=other\nnode=b\nmachine=b", "different clusters"},
	} {
		u := &upgrade{Fleet: twoNodes(t, c.line, answers{"b/survey": surveyed + c.surveyOfB})}
		contains(t, u.gather(t.Context()), c.want)
	}
}

// The host can't save a snapshot, which is the first step after the checks.
func TestUpgradeBeginsOnlyIfItIsWantedNeededAndChecked(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the hosts get this binary, and need one for Linux")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	b, err := readBinary(self)
	if err != nil {
		t.Fatal(err)
	}
	survey := fmt.Sprintf("memory=1\ndisk=1\nroom=9999999\nfiles=x\nbinary=installed\ncluster=c\nnode=a\narch=%s\ninstalled=%s\n",
		runtime.GOARCH, b.sum)
	for _, c := range []struct {
		line    string
		changes answers
		want    string
	}{
		{"a", nil, "save a snapshot"},
		{"--plan a", nil, "<nil>"},
		{"a", answers{"a/survey": survey + "pid=7\nrunning=" + b.sum}, "<nil>"},
		{"--plan a", answers{"a/survey": survey}, "doesn't run as the unit"},
		{"--plan a", answers{"a/staged": ""}, "the binary doesn't run"},
		{"--plan a", answers{"a/config": ""}, "would not start again"},
	} {
		all := answers{"a/survey": survey + "pid=7\nrunning=older", "a/members": "[" + nodeA + "]"}
		maps.Copy(all, c.changes)
		contains(t, Upgrade(t.Context(), twoNodes(t, c.line, all)), c.want)
	}
}

func TestUpgradeAllowsOnlyOneStoppedNode(t *testing.T) {
	for _, c := range []struct {
		stopped int
		changes answers
		want    string
	}{
		{0, nil, "<nil>"},
		{1, answers{"a/members": ""}, "<nil>"},
		{1, nil, "doesn't run as the unit"},
		{2, answers{"a/members": "", "b/members": ""}, "repair the cluster first"},
	} {
		u := &upgrade{Fleet: connected(t, "", c.changes)}
		for _, h := range u.hosts[:c.stopped] {
			h.pid = ""
		}
		contains(t, u.checkNodes(t.Context()), c.want)
	}
}

func TestUpgradeInstallsOneVersionAndAsksBeforeADowngrade(t *testing.T) {
	for _, c := range []struct{ line, a, b, want string }{
		{"", "1.2.0,,8", "1.2.0,,8", "<nil>"},
		{"", "1.2.0,,8", "1.3.0,,8", "build them from the same commit"},
		{"", "1.0.0,,8", "1.0.0,,8", "add --yes"},
		{"--yes", "1.0.0,,8", "1.0.0,,8", "<nil>"},
		{"--yes", "0.7.0,,7", "0.7.0,,7", "restore a snapshot"},
	} {
		u := &upgrade{Fleet: connected(t, c.line, answers{"a/staged": c.a, "b/staged": c.b})}
		contains(t, u.checkVersions(t.Context(), u.hosts), c.want)
	}
}

func TestOnlyNodesBeforeThePreviousReleaseAreStoppedTogether(t *testing.T) {
	const old, previous, current = "0.6.0,,", "0.7.0,,7", "1.1.0,,8"
	for name, c := range map[string]struct {
		a, b, next          string
		together, newFormat bool
		broken, alone       bool
	}{
		"from 0.6":             {a: old, b: old, next: current, together: true, newFormat: true},
		"from 0.6 and 0.7":     {a: old, b: previous, next: current, together: true, newFormat: true},
		"from 0.7":             {a: previous, b: previous, next: current, newFormat: true},
		"from 0.6 to 0.7":      {a: old, b: old, next: previous, newFormat: true},
		"one host of 0.6":      {a: old, next: current, alone: true, newFormat: true},
		"a host that was down": {a: old, b: current, next: current, broken: true},
	} {
		u := &upgrade{Fleet: connected(t, "", answers{"a/installed": c.a, "b/installed": c.b, "a/staged": c.next, "b/staged": c.next})}
		if c.broken {
			u.broken = u.hosts[0]
		}
		if c.alone {
			u.drop(func(h *host) bool { return h.target == "b" })
		}
		if err := u.checkVersions(t.Context(), u.hosts); err != nil || u.together != c.together || u.newFormat != c.newFormat {
			t.Errorf("%s: together is %t, and the format is new: %t (%v)", name, u.together, u.newFormat, err)
		}
	}
}

func TestUpgradeAsksBeforeItStopsInstancesThatCannotMove(t *testing.T) {
	for line, want := range map[string]string{"": "add --yes", "--yes": "<nil>"} {
		u := &upgrade{Fleet: connected(t, line, answers{"a/drain": ""})}
		contains(t, u.drain(t.Context(), u.hosts[0]), want)
	}
}

// The next node is restarted after that, so a wrong answer costs the quorum.
func TestRestartedNodeCountsOnlyWhenItsNewProcessIsReady(t *testing.T) {
	for want, changes := range map[string]answers{
		"<nil>":                     nil,
		"it doesn't run":            {"a/pid": "0"},
		"old process hasn't ended":  {"a/pid": "6"},
		"hasn't joined the cluster": {"a/members": "[" + strings.Replace(nodeA, "alive", "left", 1) + "]"},
		"/readyz says: behind":      {"a/readyz": "HTTP/1.0 503 Service Unavailable\r\n\r\nbehind"},
	} {
		contains(t, connected(t, "", changes).hosts[0].await(t.Context(), 0, "6"), want)
	}
}

func TestHTTPSIsEnabledOnAllNodesOrNone(t *testing.T) {
	s := &setup{Fleet: scripted(), https: settings{"ingress-acme": "new"}}
	s.first = s.hosts[0]
	s.first.pid, s.members = "7", []api.Member{{NodeID: "absent", Name: "d", State: "alive"}}
	contains(t, s.chooseSettings(), "also name the hosts of d")
	s.members, s.first.config.values = nil, settings{"ingress-acme": "old"}
	contains(t, s.chooseSettings(), `its node has ingress-acme: "old"`)
}

func TestHTTPSTakesNoNodeOfflineAndRoutesOnlyWithConsent(t *testing.T) {
	const plain, wildcard = `[{"path": "/"}]`, `[{"host": "*.example.com", "path": "/"}]`
	for _, c := range []struct {
		changes answers
		want    string
	}{
		{answers{"a/config": ""}, "would not start again"},
		{answers{"a/routes": plain}, "`wasmatrix cluster upgrade` first; add --yes"},
		{answers{"a/routes": plain, "a/help": "--" + formerPort + " PORT"}, "<nil>"},
		{answers{"a/routes": wildcard}, "for their certificates; add --yes"},
		{answers{"a/routes": wildcard, "a/dns": `{"url": "cloudflare://example.com"}`}, "<nil>"},
	} {
		s := &setup{Fleet: twoNodes(t, "a", c.changes), https: settings{"ingress-acme": "new"}, shared: settings{}}
		contains(t, s.gather(t.Context()), "<nil>")
		s.first = s.hosts[0]
		contains(t, s.planHTTPS(t.Context()), c.want)
	}
}

func TestNewHostJoinsTheClusterOfTheLoginOnlyWithConsent(t *testing.T) {
	for _, c := range []struct{ line, authority, want string }{
		{"b", "authority", "access to that cluster's keys and data; add --yes"},
		{"--yes b", "authority", "<nil>"},
		{"--yes b", "of another cluster", "to create another cluster, add --new"},
	} {
		s := &setup{Fleet: twoNodes(t, c.line, answers{"b/survey": "memory=1\ndisk=1\nroom=1\nmachine=b"})}
		token := identity.NewUserToken(sha256.Sum256([]byte(c.authority)))
		s.login = &destination.Session{Token: token.Reveal(), SSH: []tunnel.Host{{Target: "a"}}}
		contains(t, s.gather(t.Context()), c.want)
	}
}

func TestHostsAreCheckedBeforeTheyGetTheBinary(t *testing.T) {
	s := &setup{Fleet: connected(t, "", answers{"b/date": "1000000"})}
	s.first = s.hosts[0]
	contains(t, s.checkEmpty(t.Context(), nil), "clock")
	s.first.addr = netip.MustParseAddr("127.0.0.1")
	contains(t, s.checkEmpty(t.Context(), nil), "listens on loopback only")
	s.first.source = &binary{size: s.first.room}
	contains(t, s.stage(t.Context(), s.first), "make room")
}

// Further attempts could lock the account.
func TestPasswordFromTheEnvironmentIsTriedOnce(t *testing.T) {
	t.Setenv("WASMATRIX_SUDO_PASSWORD", "for all")
	f := scripted()
	password, _ := f.askPassword(t.Context(), "a", 0)
	contains(t, password, "for all")
	_, err := f.askPassword(t.Context(), "a", 1)
	contains(t, err, "rejected the password")
}
