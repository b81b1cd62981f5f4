//go:build all

package sshhosts

import (
	"fmt"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// installReleased installs and starts a version, with its own script and unit.
func (m *machine) installReleased(version, config string) {
	m.t.Helper()
	m.run(`mkdir release; cp -r /rig/deploy-` + version + ` release/deploy; ln -s /rig/wasmatrix-` + version + ` release/wasmatrix
		sh release/deploy/install.sh --systemd release
		echo '` + config + `' >/etc/wasmatrix/wasmatrix.yaml
		systemctl enable wasmatrix; systemctl start wasmatrix`)
}

// openReleasedShop sets up three hosts of a version by hand. The laptop isn't signed in.
func (w *world) openReleasedShop(version string) {
	w.t.Helper()
	w.pointShopAt(w.a, w.b, w.c)
	token := w.a.run("/rig/wasmatrix-" + version + " join-token --generate")
	for _, m := range w.servers[:3] {
		config := fmt.Sprintf("bind: %s\ningress-bind: 0.0.0.0\ningress-acme: me@example.test\ningress-acme-ca: %s\n",
			m.private, w.authority.URL)
		if m != w.a {
			config += "join: [" + w.a.private + "]"
		}
		m.run("install -D -m 600 /dev/stdin /etc/wasmatrix/join-token <<<" + token)
		m.installReleased(version, config)
	}
	w.a.run("cp -r /rig/shop .; wasmatrix deploy shop")
	w.waitShop(w.a, w.b, w.c)
	w.waitReady()
}

// runs fails the test unless the node runs one of the shared binaries.
func (m *machine) runs(name string) {
	m.t.Helper()
	m.run("cmp /proc/" + m.pid() + "/exe /rig/" + name)
}

//test:large
func TestUpgradeStopsAtABrokenHostAndLosesNoRequest(t *testing.T) {
	w := largeWorld(t)
	w.openReleasedShop("0.7")
	w.watchSecrets()
	leader := w.leader()
	followers := slices.DeleteFunc(slices.Clone(w.servers[:3]), func(m *machine) bool { return m == leader })
	const dropIn = "/etc/systemd/system/wasmatrix.service.d/broken.conf"
	// The old version ignores this variable, and no check sees it until systemd reloads its units.
	followers[1].run(`printf '[Service]\nEnvironment=WASMATRIX_BOOTSTRAP_INCOMPLETE=loud\n' | install -D /dev/stdin ` + dropIn)

	sent, failed := w.underLoad(func() {
		const readUnit = "cat /etc/systemd/system/wasmatrix.service"
		before, unit := leader.pid(), followers[1].run(readUnit)
		w.fails("cluster upgrade "+three+" --snapshot first.snapshot", "has stopped at root@"+followers[1].name, "loud",
			"ready again with the old version")
		followers[0].runs("wasmatrix")
		followers[1].runs("wasmatrix-0.7")
		must(t, rig.Want("the unit of the broken host", followers[1].run(readUnit), unit))
		leader.runs("wasmatrix-0.7")
		must(t, rig.Want("the leader's process", leader.pid(), before))

		w.changesNothing(func() { w.fails("cluster upgrade "+three, "would not start again", "loud") })
		followers[1].run("rm " + dropIn + "; systemctl daemon-reload")
		// As after the upgrade of a package, the leader's program is no longer the installed one.
		leader.run("rm /usr/local/bin/wasmatrix; cp /rig/wasmatrix /usr/local/bin")
		w.types("cluster upgrade " + three)
	})
	if t.Logf("%d of %d requests failed", failed, sent); failed > 0 {
		t.Fail()
	}
	for _, m := range w.servers[:3] {
		m.runs("wasmatrix")
		m.run("cmp /usr/local/bin/wasmatrix.previous /rig/wasmatrix-0.7")
	}
	w.types("operator snapshot inspect first.snapshot")
	w.changesNothing(func() {
		w.types("cluster up "+three, "you are signed in")
		w.types(w.fromReadme("cluster upgrade"), "nothing was changed")
	})
}

//test:large
func TestUpgradeFromAnOlderVersionAsksAndThenStopsAllNodes(t *testing.T) {
	w := largeWorld(t)
	w.openReleasedShop("0.6")
	w.changesNothing(func() {
		w.types("cluster upgrade --plan "+three, "this would stop all nodes")
		w.fails("cluster upgrade "+three, "stop all nodes", "--yes")
	})
	w.types("cluster upgrade --yes " + three)
	for _, m := range w.servers[:3] {
		m.runs("wasmatrix")
		m.run("cmp /usr/local/bin/wasmatrix.previous /rig/wasmatrix-0.6")
	}
	w.waitShop(w.a, w.b, w.c)
	w.changesNothing(func() { w.fails("cluster upgrade --yes --binary /rig/wasmatrix-0.7 "+three, "restore a snapshot") })
}

// BenchmarkUpgrade is a part of `go run ./bench -only ssh`.
func BenchmarkUpgrade(b *testing.B) {
	w := newWorld(b)
	w.openReleasedShop("0.7")
	sent, failed := w.underLoad(func() { w.types("cluster upgrade " + three) })
	for _, m := range w.servers[:3] {
		m.runs("wasmatrix")
	}
	b.ReportMetric(float64(w.commands), "commands")
	b.ReportMetric(float64(sent), "sent")
	b.ReportMetric(float64(failed), "failed")
}
