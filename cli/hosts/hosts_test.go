package hosts

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/hosts/probe"
)

// three returns the empty hosts a, b and c, each with a public and a private address.
func three() (all []*host) {
	for i, name := range []string{"a", "b", "c"} {
		n := byte(i + 1)
		h := &host{target: name, addr: netip.AddrFrom4([4]byte{10, 0, 0, n})}
		h.addrs = []netip.Addr{netip.AddrFrom4([4]byte{203, 0, 113, n}), h.addr}
		all = append(all, h)
	}
	return all
}

func contains(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %v, want %s", got, want)
	}
}

// Once a host may have created a cluster, no selection or order of hosts chooses another one.
func TestRepeatedSetupNeverCreatesASecondCluster(t *testing.T) {
	all := three()
	s := &setup{Fleet: &Fleet{hosts: all}, first: all[0]}
	for _, h := range all {
		var err error
		if h.config, err = (config{text: heading}).with(s.settingsOf(h)); err != nil {
			t.Fatal(err)
		}
	}
	for step, progress := range []func(){func() {}, func() { all[0].pid = "7" }, func() { all[0].clusterID = "x" }} {
		progress()
		for _, order := range strings.Fields("a b c ab ba bc cb ca abc bca cba") {
			var named []*host
			for _, letter := range order {
				named = append(named, all[letter-'a'])
			}
			first, err := chooseFirst(named)
			if err == nil {
				err = checkSeeds(named, first, nil)
			}
			if (err == nil) != strings.Contains(order, "a") || err == nil && first != all[0] {
				t.Errorf("step %d with the hosts %s: got %v and %v", step, order, first, err)
			}
		}
	}
}

func TestSetupReplacesNothing(t *testing.T) {
	for want, other := range map[string]facts{
		"a and c belong to different clusters": {clusterID: "y", pid: "7"},
		"c: /data has data":                    {dataDir: "/data", hasData: true},
		"c: its node is stopped and disabled":  {clusterID: "x", hasData: true, disabled: true, config: config{text: heading}},
		"has a custom command":                 {service: "ExecStart=/usr/bin/wasmatrix agent --data-dir /srv"},
		"or environment":                       {service: "Environment=WASMATRIX_DATA_DIR=/srv"},
		"has settings already":                 {config: config{values: settings{"bind": "10.0.0.3"}}},
	} {
		all := three()
		all[0].facts, all[2].facts = facts{clusterID: "x", pid: "7"}, other
		_, err := chooseFirst(all)
		contains(t, err, want)
	}
}

func TestEqualHostNamesGetUniqueNodeNames(t *testing.T) {
	all := three()
	all[0].hostname, all[1].hostname, all[2].hostname = "debian", "debian.example.com", "(none)"
	nameNodes(all, []api.Member{{NodeID: "1", Name: "debian", State: "alive"}})
	contains(t, []string{all[0].name, all[1].name, all[2].name}, "[debian-2 debian-3 node]")
}

func TestPrivateNetworkIsUsedOnlyIfItConnectsAllHosts(t *testing.T) {
	all := three()
	choose := func(faults ...fault) string {
		passedOver, err := chooseAddresses(all, networks, faults)
		return fmt.Sprintln(all[0].addr, all[1].addr, passedOver, err)
	}
	broken := func(addr int, failure string) fault {
		return fault{all[0], all[1], probe.Try{Addr: all[1].addrs[addr], Port: peerPorts[1], Failure: failure}}
	}
	contains(t, choose(), "10.0.0.1 10.0.0.2  <nil>")
	contains(t, choose(broken(1, "no answer")), "203.0.113.1 203.0.113.2 a can't reach b at 10.0.0.2: no answer on 7400/udp <nil>")
	contains(t, choose(broken(0, "no answer"), broken(1, probe.LosesLarge)), "lower the MTU")
	all[1].firewall = "ufw"
	contains(t, choose(broken(0, "no answer"), broken(1, "no answer")), "on b, run: for ip in 10.0.0.1 10.0.0.3; do sudo ufw allow")
	contains(t, allow("firewalld", peerPorts, []string{"fd00::1"}), "family=ipv6 source address=$ip port port=7400 protocol=udp")

	apart := broken(1, "another machine answers")
	all[1].outside, all[1].addrs = all[1].addrs[0], all[1].addrs[1:]
	contains(t, choose(apart), "203.0.113.1 203.0.113.2")
	contains(t, (&setup{Fleet: &Fleet{}}).settingsOf(all[1]), "advertise:203.0.113.2 bind:0.0.0.0")

	all[2].addrs = []netip.Addr{netip.MustParseAddr("2001:db8::3")}
	contains(t, choose(), "the hosts share no network")
}

func TestAddedSettingsStayTextAndKeepTheUsers(t *testing.T) {
	const mail = "it's #me: a@example.com\ninsecure: true"
	c, err := parseConfig("name: a # mine")
	if err == nil {
		c, err = c.with(settings{"name": "b", "ingress-acme": mail})
	}
	if err != nil || len(c.values) != 2 || c.get("ingress-acme") != mail || !strings.HasPrefix(c.text, "name: a # mine\n") {
		t.Errorf("got %q and %v", c.text, err)
	}
}

func TestUpgradeBeginsWithABrokenNodeAndEndsWithTheLeader(t *testing.T) {
	all := append(three(), &host{target: "d"})
	var members []api.Member
	for i, role := range []string{"leader", "agent", "voter", "agent"} {
		all[i].nodeID = all[i].target
		members = append(members, api.Member{NodeID: all[i].nodeID, Role: role})
	}
	want := []*host{all[3], all[2], all[1], all[0]}
	if inOrder(all, all[3], members); !slices.Equal(all, want) {
		t.Errorf("got %v, want %v", all, want)
	}
}

func TestOlderBuildsAreRecognized(t *testing.T) {
	for _, pair := range [][2]build{
		{{version: "0.9.1", committed: "2028"}, {version: "v0.10.0", committed: "2027"}},
		{{version: "98312345", committed: "2026"}, {version: "12345678", committed: "2027"}},
		{{version: "v0.5.0", committed: "2026"}, {version: "v0.5.0-3-gabcdef", committed: "2027"}},
		{{version: "dev", committed: "2028", format: 7}, {version: "dev", committed: "2027", format: 8}},
	} {
		if older, newer := pair[0], pair[1]; !older.before(newer) || newer.before(older) || newer.before(newer) {
			t.Errorf("%v isn't before %v", older, newer)
		}
	}
}

func TestAnotherPlatformNamesTheCommandThatBuildsIt(t *testing.T) {
	contains(t, chooseBinaries([]*host{{facts: facts{arch: "mips"}}}, nil), "`make bin/wasmatrix-linux-mips`")
}

func TestNodeThatDoesNotListenIsNoClosedPort(t *testing.T) {
	all := three()
	closed, starting := triesOf("10.0.0.2:7401")[0], triesOf("10.0.0.3:7401")[0]
	faults := betweenHosts(all, []fault{{all[0], nil, closed}, {all[0], nil, starting}, {all[2], nil, starting}})
	if len(faults) != 1 || faults[0].to != all[1] {
		t.Errorf("got %v", describe(faults))
	}
}
