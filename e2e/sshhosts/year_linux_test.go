//go:build all

package sshhosts

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The user changes a cluster only with commands from the manual, or from the output of others.
//
//test:large
func TestClusterLivesThroughAYear(t *testing.T) {
	w := largeWorld(t)
	if _, err := exec.LookPath("ufw"); err != nil {
		t.Fatal("needs the package ufw")
	}
	w.laptop.run("sed -i 's|shop.example.test/|/|' shop/wasmatrix.yaml") // as in the templates
	v := w.beginWithOneHost("shop")
	w.addHTTPS("shop", v)
	w.types("cluster up root@b root@c --yes", "ready with 3 nodes")
	w.waitReady()

	w.turnFirewallsOn()
	v.areServed(t)
	missed := v.missed.Load()
	w.startBackup(w.a, w.b, w.c)
	w.deployFromCI(w.b)
	w.upgradeAtTheSecondTry(w.a, w.b, w.c)
	w.follow(w.fails("cluster up root@d --yes --binary next", "can't reach"))
	w.types("cluster up root@d --yes --binary next", "ready with 4 nodes")
	w.allowBackups(w.d)
	w.types("cluster remove root@a --yes")
	w.a.isEmpty()
	w.waitReady()
	v.stop()
	must(t, rig.Want("failed requests with three hosts", v.missed.Load()-missed, 0))

	w.restoreOn(w.a, v.served.Load())
}

// visitors place orders at the URL that the first deploy has printed. They try the next server only
// if they get no response.
type visitors struct {
	served, missed atomic.Int64
	stop           func()
}

func (w *world) beginWithOneHost(app string) *visitors {
	w.t.Helper()
	w.types("cluster up root@a --timeout 20m", "run this command again with --acme")
	w.opensPrintedURL(w.types("deploy --timeout 10m "+app, "http://"+w.a.public+":8080/"))
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	v := &visitors{stop: func() { cancel(); running.Wait() }}
	w.t.Cleanup(v.stop)
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DisableKeepAlives: true, DialContext: (&net.Dialer{Timeout: 3 * time.Second}).DialContext,
	}}
	running.Go(func() {
		for id, pace := 0, time.Tick(100*time.Millisecond); ctx.Err() == nil; id++ {
			var resp *http.Response
			var err error
			for i := 0; i < len(w.servers) && resp == nil; i++ {
				resp, err = welcomes(client, fmt.Sprintf("http://%s:8080/%d", w.servers[(id+i)%len(w.servers)].public, id))
			}
			if <-pace; err == nil {
				v.served.Add(1)
			} else if v.missed.Add(1); resp != nil {
				w.t.Logf("a request has failed at %s: %v", time.Now().Format(time.StampMilli), err)
			}
		}
	})
	return v
}

// areServed waits until one more request has succeeded.
func (v *visitors) areServed(t rig.T) {
	t.Helper()
	before := v.served.Load()
	rig.Wait(t, "the visitors", patience, func() error { return rig.Want("another response", v.served.Load() > before, true) })
}

func (w *world) addHTTPS(app string, v *visitors) {
	w.t.Helper()
	w.types("cluster up root@a --acme me@example.test --acme-ca "+w.authority.URL, "keep answering over HTTP")
	v.areServed(w.t)
	w.opensPrintedURL(w.types("deploy "+app, "http://"+w.a.public+"/"))
	w.pointShopAt(w.a)
	w.types("run --name named --static /rig/site/public --http " + shop + "/")
	w.waitShop(w.a)
}

// turnFirewallsOn closes the ports between the servers, and opens them as the commands advise.
func (w *world) turnFirewallsOn() {
	w.t.Helper()
	for _, m := range w.servers[:3] {
		m.run("ufw allow 22/tcp; ufw allow 80,443,8080/tcp; ufw --force enable")
	}
	w.a.run("ufw limit 22/tcp") // it refuses the sixth connection in 30 seconds
	rig.Wait(w.t, "status to name the port", patience, func() error {
		_, err := w.laptop.try("for n in 1 2 3 4 5 6 7; do wasmatrix members; done; wasmatrix status 2>&1 | grep 'port 7401'")
		return err
	})
	w.laptop.run("cp /rig/wasmatrix next; echo >>next")
	w.fails("cluster upgrade --binary next", "7401/tcp", "nothing was changed")
	w.follow(w.fails("cluster up "+three+" --plan", "7401/tcp"))
	w.types("cluster up "+three+" --plan", "all checks have passed")
	w.waitReady()
}

// follow runs the commands that an error advises for servers.
func (w *world) follow(out string) {
	w.t.Helper()
	for _, advice := range regexp.MustCompile(`on root@(\w), run: (.*)`).FindAllStringSubmatch(out, -1) {
		w.servers[advice[1][0]-'a'].run(advice[2])
	}
}

func (w *world) startBackup(servers ...*machine) {
	w.t.Helper()
	const section = "docs/reference/continuous-backups.md#a-directory"
	w.fails("backup start file:///var/tmp/backup", "end with the node's process", section)
	w.fails("backup start file:///mnt/backup", "systemd unit", section)
	for _, m := range servers {
		w.allowBackups(m)
	}
	w.types("backup start file:///mnt/backup >backup.key")
	w.waitBackup()
}

func (w *world) allowBackups(m *machine) {
	w.t.Helper()
	m.run(w.fromManual("reference/continuous-backups.md", "A directory"))
	rig.Wait(w.t, m.name+" to be ready", patience, func() error {
		_, err := m.try("exec 3<>/dev/tcp/" + m.private + `/7402; printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3; grep ' 200 ' <&3`)
		return err
	})
}

// waitBackup waits until the backup has all that was committed so far.
func (w *world) waitBackup() {
	w.t.Helper()
	now := time.Now()
	rig.Wait(w.t, "the backup", patience, func() error {
		out, err := w.laptop.try(`wasmatrix backup status -o json 2>/dev/null | grep '"good_at"' | cut -d '"' -f 4`)
		if good, _ := time.Parse(time.RFC3339, out); err == nil && good.Before(now) {
			return fmt.Errorf("it is good until %q", out)
		}
		return err
	})
}

// upgradeAtTheSecondTry begins with a mistake in the configuration of the first server.
func (w *world) upgradeAtTheSecondTry(servers ...*machine) {
	w.t.Helper()
	const upgrade = "cluster upgrade --binary next --timeout 20m"
	first, before := servers[0], servers[0].pid()
	w.laptop.run("cp /rig/wasmatrix next; echo >>next") // another checksum
	first.run("echo 'keep-log: 3d' >>/etc/wasmatrix/wasmatrix.yaml")
	w.fails(upgrade, "keep-logs", "nothing was changed")
	must(w.t, rig.Want("the node's process", first.pid(), before))
	first.run("sed -i s/keep-log:/keep-logs:/ /etc/wasmatrix/wasmatrix.yaml")

	saved := regexp.MustCompile(`root@(\w): saved it there as (\S+)`).FindStringSubmatch(w.types(upgrade, "saved it there"))
	w.servers[saved[1][0]-'a'].run("wasmatrix operator snapshot inspect " + saved[2] + "; [ $(stat -c %a " + saved[2] + ") = 600 ]")
	w.laptop.run("! ls .config/wasmatrix | grep snapshot")
	for _, m := range servers {
		must(w.t, rig.Want("the program on "+m.name, m.run("md5sum </proc/"+m.pid()+"/exe"), w.laptop.run("md5sum <next")))
	}
}

// restoreOn loses all servers, and restores the backup on an empty one.
func (w *world) restoreOn(m *machine, orders int64) {
	w.t.Helper()
	w.waitBackup()
	for _, lost := range w.servers[1:] {
		lost.cutPower()
	}
	w.types("cluster up root@"+m.name+" --new", "ready with 1 node")
	m.run("cat >backup.key <<'END'\n" + w.laptop.run("cat backup.key") + "\nEND\n" +
		"sudo wasmatrix operator snapshot restore file:///mnt/backup --backup-key @backup.key --force")
	w.types(fmt.Sprintf(`sql shop "SELECT iif(count(*) >= %d, 'kept', 'lost') AS orders FROM orders"`, orders), "kept")
	w.opensPrintedURL("http://" + m.public + ":8080/")
}
