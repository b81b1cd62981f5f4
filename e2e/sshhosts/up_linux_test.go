//go:build all

package sshhosts

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestEmptyHostsServeAnAppWithHTTPS(t *testing.T) {
	w := newWorld(t)
	w.openShop()
	w.changesNothing(func() { w.types(w.up(), "no change") })
	w.opensPrintedURL(w.types("deploy /rig/site")) // like the README's app, it names no host

	logins := func() string { return w.a.run("grep -c Accepted /var/log/sshd") }
	w.types("status")
	before := logins()
	w.types("status")
	must(t, rig.Want("the SSH logins after another command", logins(), before))

	w.fails("cluster remove root@c", "add --yes")
	w.types("cluster remove root@c --yes", "root@c is removed")
	w.c.isEmpty()
	w.waitShop(w.a, w.b)
}

//test:large
func TestFailedChecksChangeNothing(t *testing.T) {
	w := largeWorld(t)
	refuses := func(args string, wants ...string) {
		t.Helper()
		w.changesNothing(func() { w.fails(args, append(wants, "nothing was changed")...) })
	}
	w.laptop.run("mv .ssh/known_hosts .")
	refuses(w.up(), "host key")
	w.laptop.run("mv known_hosts .ssh")

	w.b.run("for dev in eth0 eth1; do ip rule add pref 1 iif $dev ipproto udp blackhole; done")
	refuses(w.up(), "can't reach root@b", "on 7400/udp")
	w.b.run("ip rule del pref 1; ip rule del pref 1")

	// The switch drops large packets without telling anybody. Offloading would hide their size.
	for _, m := range w.servers {
		m.run("ip link set eth1 gso_max_segs 1")
	}
	shell(t, "ip link set dev c-private mtu 1300")
	refuses(w.up()+" --network 10.0.0.0/24", "can't reach root@c", "MTU")
	shell(t, "ip link set dev c-private mtu 1500")

	w.changesNothing(func() { w.types(w.up()+" --plan", w.a.private, "create the cluster", "443/tcp") })

	w.c.run("/usr/sbin/sshd -p 443 -o PidFile=none")
	refuses(w.up(), "root@c: sshd uses port 443/tcp")
}

//test:large
func TestUpContinuesAndGrowsButReplacesNothing(t *testing.T) {
	w := largeWorld(t)
	w.watchSecrets()
	for _, at := range []struct{ line, how string }{{"root@a: installing", ctrlC}, {"root@b: starting node", kill}} {
		up := w.starts(w.up())
		up.until(at.line)
		up.end(at.how)
		if at.how == kill { // its idle connections would take five minutes to end
			w.laptop.run("for socket in /tmp/*/socket; do ssh -S $socket -O exit any; done")
		}
		w.noSSHRemains()
	}
	w.types(w.up(), "ready with 3 nodes")
	login := w.laptop.run("cat .config/wasmatrix/login.json")
	if !secret.MatchString(login) || !secret.MatchString(w.b.run("cat /etc/wasmatrix/join-token")) {
		t.Fatal("the test wouldn't recognize a token")
	}
	w.changesNothing(func() { w.types(w.up(), "no change") })
	must(t, rig.Want("the login", w.laptop.run("cat .config/wasmatrix/login.json"), login))

	w.d.installReleased("0.7", "bind: "+w.d.private)
	w.changesNothing(func() { w.fails(w.up()+" deployer@d", "different clusters") })
	w.d.run("systemctl stop wasmatrix")
	w.changesNothing(func() { w.fails(w.up()+" deployer@d", "has data") })

	w.d.run(`rm -r /etc/wasmatrix /var/lib/wasmatrix /var/lib/private/wasmatrix
		sed -i 's|^ExecStart=.*|& --data-dir /srv|' /etc/systemd/system/wasmatrix.service`)
	w.changesNothing(func() { w.fails(w.up()+" deployer@d", "custom command") })

	w.d.run("sh release/deploy/install.sh --uninstall")
	w.changesNothing(func() { w.fails("cluster up deployer@d", "add --yes") })
	before := w.a.pid() + w.b.pid() + w.c.pid()
	w.types("cluster up deployer@d --yes", "ready with 4 nodes")
	must(t, rig.Want("the other nodes' processes", w.a.pid()+w.b.pid()+w.c.pid(), before))
	w.types("status --addr "+w.d.private, "4 alive")
	w.d.run("grep -q me@example.test /etc/wasmatrix/wasmatrix.yaml; systemctl is-enabled wasmatrix")

	// A colleague has a token, and a login without sudo.
	w.b.run("rm /etc/sudoers.d/deployer")
	w.laptop.run(`grep -o 'wmx[^"]*' .config/wasmatrix/login.json >token; rm .config/wasmatrix/login.json`)
	w.types("login "+w.b.private+" --ssh deployer@b --token @token", "signed in")
	w.types("login "+w.c.private+" --ssh deployer@c --token @token", "signed in")
	w.types("login", "deployer@c, deployer@b")

	w.types("status -o json", `"has_data": false`) // certificates don't count
	w.d.run("systemctl stop wasmatrix; (sleep 2; systemctl start wasmatrix) >/dev/null 2>&1 &")
	w.types("login "+w.d.private+" --ssh deployer@d --token @token --timeout 2m", "signed in")
}

// isEmpty fails the test if a server has anything of wasmatrix.
func (m *machine) isEmpty() {
	m.t.Helper()
	m.run(`! find /etc /var/lib /usr/local/{bin,lib,share} -maxdepth 4 -name 'wasmatrix*' ! -name wasmatrix.service.d | grep .`)
}

//test:large
func TestOnlyHostMovesToANetworkThatTheNextOneReaches(t *testing.T) {
	w := largeWorld(t)
	w.types("cluster up root@a", w.a.private)
	w.types("deploy shop")
	w.types("sql shop 'INSERT INTO orders VALUES (42)'")
	w.changesNothing(func() { w.fails("cluster remove root@a --yes", "no other node") })

	w.b.run("ip addr flush dev eth1")
	w.changesNothing(func() { w.types("cluster up root@a root@b --plan", "restarts at "+w.a.public) })
	w.types("cluster up root@a root@b root@c", "ready with 3 nodes")
	w.waitReady()
	w.types("sql shop 'SELECT * FROM orders'", "42")

	w.d.run("mkdir /var/lib/wasmatrix")
	for _, file := range []string{"node-id", "cluster-id"} {
		w.d.run("echo " + w.b.run("cat /var/lib/wasmatrix/"+file) + " >/var/lib/wasmatrix/" + file)
	}
	w.changesNothing(func() { w.fails("cluster remove root@d --yes", "the id of node b") })

	// The login leads through the first host, so the command loses its own node.
	w.types("node remove a", "removed node a")
	rig.Wait(t, "the node to end", patience, func() error {
		_, err := w.a.try("grep 'exit status 78' /var/log/journal && grep 'directory is /var/lib/private/wasmatrix' /var/log/journal")
		return err
	})
	w.types("cluster remove root@a --keep-data", "still has the cluster's keys")
	must(t, rig.Want("the ends of its processes", w.a.run("grep -c 'exit status' /var/log/journal"), "2")) // one was the move
	w.fails("cluster up "+three, "wasmatrix cluster remove root@a")
	w.types("cluster remove root@a --yes")
	w.a.isEmpty()
	w.types("sql shop 'SELECT * FROM orders'", "42")
}

// openShop goes from three empty hosts to an app with HTTPS.
func (w *world) openShop() {
	w.t.Helper()
	w.pointShopAt(w.a, w.b, w.c)
	w.types(w.up(), "you are signed in", "wasmatrix backup", "wasmatrix alert")
	w.types("deploy shop", "https://"+shop+"/")
	w.waitShop(w.a, w.b, w.c)
}

// lose cuts the power of one of three servers, and returns how long its record stays.
func (w *world) lose(victim *machine) time.Duration {
	w.t.Helper()
	w.waitReady()
	w.waitRecords(shop, w.a, w.b, w.c)
	left := slices.DeleteFunc(slices.Clone(w.servers[:3]), func(m *machine) bool { return m == victim })
	began := time.Now()
	victim.cutPower()
	w.waitRecords(shop, left...)
	took := time.Since(began)
	w.waitShop(left...)
	return took
}

//test:large
func TestAppAndCommandsOutliveTheFirstHost(t *testing.T) {
	w := largeWorld(t)
	w.watchSecrets()
	w.openShop()
	w.laptop.run("! timeout 1 bash -c '</dev/tcp/" + w.a.public + "/443'")
	w.usesAllKindsOfCommands()

	w.setDNS()
	w.types("node drain c")
	must(t, w.hasRecords(shop, w.a, w.b))
	w.types("node resume c")

	w.types("run --name tenants --http '*.tenants.example.test/' shop/index.js")
	w.waitRecords("any.tenants.example.test", w.a, w.b, w.c)
	rig.Wait(t, "a wildcard certificate", patience, func() error {
		resp, err := w.visit(w.b, "any.tenants.example.test")
		if err != nil {
			return err
		}
		return rig.Want("its names", fmt.Sprint(resp.TLS.PeerCertificates[0].DNSNames), "[*.tenants.example.test]")
	})

	events, ui := w.starts("events --follow"), w.starts("ui")
	events.until("shop")
	showsShop := w.browse(ui)
	must(t, showsShop())
	t.Logf("the record was gone after %s", w.lose(w.a))
	events.until("continuing through")
	rig.Wait(t, "the open page", time.Minute, showsShop)
	events.end(ctrlC)
	ui.end(kill)
	w.noSSHRemains()

	w.types("status", "ssh: connect to host "+w.a.public, "continuing through root@b")
	w.laptop.run("sed -i 's/a visitor/a visitor again/' shop/index.js")
	w.types("deploy shop", "Release 2")
	w.waitShop(w.b)
	w.usesAllKindsOfCommands()

	w.b.run("echo AllowTcpForwarding no >>/etc/ssh/sshd_config; kill -HUP $(cat /run/sshd.pid)")
	w.c.run("echo DenyUsers root >>/etc/ssh/sshd_config; kill -HUP $(cat /run/sshd.pid)")
	w.laptop.run("pkill -x ssh") // open connections keep the old settings
	w.fails("status", "AllowTcpForwarding", "Permission denied")
}

func (w *world) usesAllKindsOfCommands() {
	w.t.Helper()
	w.types("sql shop 'SELECT 6 * 7'", "42")
	w.types("logs shop", "a visitor")
	w.types(fmt.Sprintf("operator snapshot save %d.snapshot", w.commands))
	ui := w.starts("ui")
	must(w.t, w.browse(ui)())
	ui.end(ctrlC)
	w.noSSHRemains()
}

// browse signs in at the page of `wasmatrix ui`. The returned function asks the console for the
// shop's tables.
func (w *world) browse(ui *running) func() error {
	w.t.Helper()
	const curl = "curl -sS --fail-with-body -m 40 -b cookies -c cookies "
	page := w.laptop.run(curl + "-o /dev/null -w '%{redirect_url}' " + ui.until(`http://\S+`))
	return func() error {
		_, err := w.laptop.try(curl + strings.Replace(page, "#key=", "console/", 1) + "/shop/tables | grep 'CREATE TABLE orders'")
		return err
	}
}

// BenchmarkUp is a part of `go run ./bench -only ssh`.
func BenchmarkUp(b *testing.B) {
	w := newWorld(b)
	w.openShop()
	b.ReportMetric(float64(w.commands), "commands")
	w.setDNS()
	b.ReportMetric(w.lose(w.leader()).Seconds(), "s/record")
}
