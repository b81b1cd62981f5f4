//go:build all

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// nomadConfig keeps an agent from asking clouds, Consul or HashiCorp for anything.
const nomadConfig = `
name                 = "%[1]s"
data_dir             = "%[2]s/nomad"
bind_addr            = "%[3]s"
disable_update_check = true
consul {
  auto_advertise   = false
  client_auto_join = false
  server_auto_join = false
}
server {
  enabled          = %[4]t
  bootstrap_expect = 1
}
client {
  enabled           = %[5]t
  servers           = ["%[6]s"]
  network_interface = "uplink"
  cpu_total_compute = 2000
  options = {
    "driver.allowlist"     = "raw_exec"
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
  }
}
plugin "raw_exec" {
  config { enabled = true }
}
`

// nomadCluster has a server and three clients, each in a network namespace.
type nomadCluster struct {
	t       *testing.T
	dir     string
	server  rig.Host
	clients []rig.Host
}

func startNomad(t *testing.T) *nomadCluster {
	t.Helper()
	nomad, err := rig.Program("nomad")
	if err != nil {
		t.Skip("nomad is not installed; package deploy only checks the job file")
	}
	network, err := rig.NewNetwork(t, 4)
	if err != nil {
		t.Skip(err)
	}
	dir, err := os.MkdirTemp("", "nomad") //nolint:usetesting // others must reach it, and the paths of sockets must be short
	if err != nil {
		t.Fatal(err)
	}
	c := &nomadCluster{t, dir, network.Hosts()[0], network.Hosts()[1:]}
	t.Cleanup(func() {
		for _, h := range network.Hosts() {
			c.kill(h)
		}
		if t.Failed() {
			logs, _ := exec.Command("sh", "-c", `tail -n 25 "$0"/*/log "$0"/*/nomad/alloc/*/alloc/logs/*stderr*`, dir).CombinedOutput()
			t.Logf("%s", logs)
		}
		c.must(os.RemoveAll(dir))
	})
	c.must(os.Chmod(dir, 0o755))
	for name, from := range map[string]string{"nomad": nomad, "old": product.Node, "new": product.Node} {
		c.must(exec.Command("install", from, filepath.Join(dir, name)).Run())
	}
	for _, h := range network.Hosts() {
		c.start(h)
	}
	return c
}

func (c *nomadCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func nameOfHost(h rig.Host) string { return "h" + strings.Split(h.IP, ".")[2] }

// start starts an agent as the user nobody. As root, Nomad would change this machine's cgroups.
func (c *nomadCluster) start(h rig.Host) {
	home, isServer := filepath.Join(c.dir, nameOfHost(h)), h.IP == c.server.IP
	config := fmt.Sprintf(nomadConfig, nameOfHost(h), home, h.IP, isServer, !isServer, c.server.IP)
	c.must(errors.Join(os.MkdirAll(home, 0o755), os.Chown(home, nobody, nobody),
		os.WriteFile(home+"/agent.hcl", []byte(config), 0o644)))
	agent := exec.Command("sh", "-c", "exec ../nomad agent -config agent.hcl >>log 2>&1")
	agent.Dir, agent.Env = home, []string{"HOME=" + home, "PATH=/usr/sbin:/usr/bin:/bin"}
	agent.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	c.must(h.Start(agent))
	go func() { _ = agent.Wait() }() // it is killed
}

func (c *nomadCluster) kill(h rig.Host) {
	rig.Wait(c.t, "the end of all processes", time.Minute, func() error {
		count, err := h.KillAll()
		return errors.Join(err, rig.Want("processes", count, 0))
	})
}

// prints runs Nomad or the product for a host until it succeeds and prints a text so many times.
func (c *nomadCluster) prints(h rig.Host, text string, times int, program string, args ...string) (output string) {
	c.t.Helper()
	rig.Wait(c.t, strings.Join(args, " "), 3*time.Minute, func() error {
		var out bytes.Buffer
		cmd := exec.CommandContext(c.t.Context(), filepath.Join(c.dir, program), args...)
		cmd.Env = []string{"HOME=" + c.dir, "NOMAD_ADDR=http://" + h.IP + ":4646", "WASMATRIX_DATA_DIR=" + c.dataOf(nameOfHost(h))}
		cmd.Stdout, cmd.Stderr = &out, &out
		err := h.Start(cmd)
		if err == nil {
			err = cmd.Wait()
		}
		if output = out.String(); err != nil || text != "" && strings.Count(output, text) != times {
			return errors.Join(err, fmt.Errorf("want %q %d times in\n%s", text, times, output))
		}
		return nil
	})
	return output
}

func (c *nomadCluster) nomad(args ...string) { c.prints(c.server, "", 0, "nomad", args...) }

func (c *nomadCluster) dataOf(host string) string { return filepath.Join(c.dir, host, "data") }

// job runs a command for the job, with one of the binaries.
func (c *nomadCluster) job(command, binary string, more ...string) string {
	c.t.Helper()
	args := append(strings.Fields("job "+command), "-var", "binary="+filepath.Join(c.dir, binary),
		"-var", "data_dir="+c.dataOf("${node.unique.name}"), "-var", `args=["--label", "binary=`+binary+`"]`)
	return c.prints(c.server, "", 0, "nomad", append(append(args, more...), "../deploy/nomad/wasmatrix.nomad.hcl")...)
}

func (c *nomadCluster) request(method string, via rig.Host, id int) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, fmt.Sprintf("http://%s/wasi/%d", itemsHost, id), http.NoBody)
	if err != nil {
		return err
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return c.server.Dial(ctx, via.IP+":8080") }
	resp, err := (&http.Transport{DisableKeepAlives: true, DialContext: dial}).RoundTrip(req)
	if err != nil {
		return err
	}
	return errors.Join(resp.Body.Close(), rig.Want("status", resp.StatusCode, http.StatusOK))
}

//test:long
func TestNomadKeepsAllWritesThroughAKillADrainAndAnUpdate(t *testing.T) {
	t.Parallel()
	app := itemsApp(t, "")
	c := startNomad(t)
	first, last := c.clients[0], c.clients[2]
	c.prints(c.server, "ready", 3, "nomad", "node", "status")
	token := c.prints(first, "", 0, "old", "join-token", "--generate")
	c.nomad("var", "put", "nomad/jobs/wasmatrix", "join_token="+strings.Fields(token)[0])
	secure := strings.Join(strings.Fields(c.job("run -output", "old", "-var", "acme_email=me@example.com")), "")
	for _, want := range []string{
		`"Label":"apps","Value":443`, `"Label":"redirect","Value":80`, `"--ingress-acme","me@example.com"`,
	} {
		if !strings.Contains(secure, want) {
			t.Errorf("the job for HTTPS lacks %s:\n%s", want, secure)
		}
	}
	c.job("run -detach", "old")
	allAreWell := func(binary string) {
		c.prints(last, "binary="+binary, 3, "old", "members")
		c.prints(last, "  alive  ", 3, "old", "members")
		c.prints(last, "", 0, "old", "status", "--check")
		c.prints(c.server, ":8080", 3, "nomad", "service", "info", "wasmatrix-apps")
	}
	allAreWell("old")
	c.prints(first, "", 0, "old", "deploy", "--yes", "--timeout", "2m", app)
	// A drain fails a deployment that is still running. After that, Nomad 1.11 starts no other one for
	// a system job, and the update below would stop after one node.
	c.prints(c.server, "Deployment completed", 1, "nomad", "job", "deployments", "wasmatrix")
	alive := c.clients[1:]
	w := startWriter(t, []*rig.Node{nil}, func(_ *rig.Node, id int) error { return c.request(http.MethodPost, alive[id%2], id) })
	w.waitForMore(t, "the first run")

	c.kill(first)
	c.prints(last, "  dead  ", 1, "old", "members")
	w.waitForMore(t, "two clients")
	c.start(first)
	allAreWell("old")

	c.prints(first, "", 0, "nomad", "node", "drain", "-enable", "-yes", "-self")
	c.prints(last, "  left  ", 1, "old", "members")
	w.waitForMore(t, "a drain")
	c.prints(first, "", 0, "nomad", "node", "drain", "-disable", "-yes", "-self")
	c.nomad("job", "eval", "-detach", "wasmatrix")
	allAreWell("old")

	c.job("run -detach", "new")
	allAreWell("new")
	w.waitForMore(t, "the new binary")
	w.stop()
	for _, id := range w.acknowledged() {
		rig.Wait(t, fmt.Sprint("item ", id), time.Minute, func() error { return c.request(http.MethodGet, first, id) })
	}
	t.Logf("%d writes were acknowledged; the last failure was %v", len(w.acknowledged()), w.failed)
}
