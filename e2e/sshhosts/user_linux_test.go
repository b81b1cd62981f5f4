//go:build all

package sshhosts

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/wasmatrix/wasmatrix/e2e/knot"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const (
	shop  = "shop.example.test"
	three = "root@a root@b root@c"
)

// up returns the command that sets up three hosts with HTTPS.
func (w *world) up() string {
	return w.fromReadme("cluster up ") + " --acme-ca " + w.authority.URL
}

// fromReadme returns the arguments of the README's command that begins with some words.
func (w *world) fromReadme(words string) string {
	w.t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "..", "README.md"))
	found := regexp.MustCompile(`(?m)^wasmatrix (` + words + `[^#\n]*)`).FindSubmatch(page)
	if found == nil {
		w.t.Fatalf("the README has no command %q: %v", words, err)
	}
	return strings.ReplaceAll(strings.TrimSpace(string(found[1])), "example.com", "example.test")
}

// types runs a command of wasmatrix on the laptop. It must succeed, and print all wanted texts.
func (w *world) types(args string, wants ...string) string {
	w.t.Helper()
	out, err := w.attempt(args, wants)
	must(w.t, err)
	return out
}

// fails is like types, for a command that must fail.
func (w *world) fails(args string, wants ...string) string {
	w.t.Helper()
	out, err := w.attempt(args, wants)
	if err == nil {
		w.t.Fatalf("%s has succeeded", args)
	}
	return out
}

func (w *world) attempt(args string, wants []string) (string, error) {
	w.t.Helper()
	w.commands++
	began := time.Now()
	out, err := w.laptop.try("wasmatrix " + args)
	w.t.Logf("$ wasmatrix %s   # %.1f s\n%s", args, time.Since(began).Seconds(), out)
	for _, want := range wants {
		if !strings.Contains(out, want) {
			w.t.Errorf("%s doesn't say %q", args, want)
		}
	}
	if secret.MatchString(out) {
		w.t.Errorf("%s has printed a secret", args)
	}
	w.noSSHRemains()
	return out, err
}

// noSSHRemains allows only the connections that wait for the next command.
func (w *world) noSSHRemains() {
	w.t.Helper()
	rig.Wait(w.t, "the end of all ssh processes", 10*time.Second, func() error {
		_, err := w.laptop.try(`! pgrep -a -r R,S,D -x ssh | grep -v 'ssh: .*/.cache/wasmatrix/ssh/'`)
		return err
	})
}

// fromManual returns the first shell commands below a heading of a page.
func (w *world) fromManual(page, heading string) string {
	w.t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", page))
	found := regexp.MustCompile("(?s)# " + heading + "\n.*?```sh\n(.*?)```").FindSubmatch(text)
	if found == nil {
		w.t.Fatalf("%s has no commands below %q: %v", page, heading, err)
	}
	return string(found[1])
}

// opensPrintedURL fails the test unless the first URL in the output of a deploy leads to the app.
func (w *world) opensPrintedURL(out string) {
	w.t.Helper()
	url := regexp.MustCompile(`https?://\S+`).FindString(out)
	rig.Wait(w.t, url, patience, func() error {
		_, err := welcomes(&http.Client{Timeout: time.Minute}, url)
		return err
	})
}

// running represents a command that runs on the laptop.
type running struct {
	w     *world
	pid   string
	lines *bufio.Scanner
	wait  func() error
}

func (w *world) starts(args string) *running {
	w.t.Helper()
	cmd := w.laptop.command("echo $$; exec setsid wasmatrix " + args + " 2>&1")
	out, err := cmd.StdoutPipe()
	must(w.t, errors.Join(err, cmd.Start()))
	must(w.t, out.(*os.File).SetDeadline(time.Now().Add(2*patience)))
	w.t.Logf("$ wasmatrix %s &", args)
	r := &running{w: w, lines: bufio.NewScanner(out), wait: cmd.Wait}
	r.pid = r.until(`^\d+$`)
	return r
}

// until reads the output until an expression matches, and returns the match.
func (r *running) until(pattern string) string {
	r.w.t.Helper()
	for wanted := regexp.MustCompile(pattern); r.lines.Scan(); {
		r.w.t.Log(r.lines.Text())
		if match := wanted.FindString(r.lines.Text()); match != "" {
			return match
		}
	}
	r.w.t.Fatalf("the command hasn't printed %q: %v", pattern, r.lines.Err())
	return ""
}

// The ways to end a command. Like a terminal, ctrlC signals the whole process group.
const (
	ctrlC = "kill -INT -"
	kill  = "kill -KILL "
)

func (r *running) end(how string) {
	r.w.t.Helper()
	r.w.laptop.run(how + r.pid)
	for r.lines.Scan() {
		r.w.t.Log(r.lines.Text())
	}
	must(r.w.t, r.lines.Err())
	_ = r.wait() // it reports the signal
}

// secret matches tokens, and the key for the DNS server.
var secret = regexp.MustCompile(`wmx[\w-]{30,}|` + knot.Secret)

// watchSecrets fails the test if the arguments of a process or a log contain a secret. It can miss
// short processes, but sudo logs all that it starts.
func (w *world) watchSecrets() {
	search := func(pattern string) bool {
		files, _ := filepath.Glob(pattern)
		return slices.ContainsFunc(files, func(file string) bool {
			text, _ := os.ReadFile(file) // the process may have ended
			if secret.Match(text) {
				w.t.Errorf("%s has a secret: %q", file, text)
				return true
			}
			return false
		})
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		for w.t.Context().Err() == nil && !search("/proc/[0-9]*/cmdline") {
			time.Sleep(20 * time.Millisecond)
		}
	})
	w.t.Cleanup(func() {
		watching.Wait()
		for _, m := range w.servers {
			search(m.path("/var/log/*"))
		}
	})
}

// changesNothing fails the test if do changes a file or restarts a node on any server. The data of
// nodes changes by itself, so only its directory counts.
func (w *world) changesNothing(do func()) {
	w.t.Helper()
	state := func() (all string) {
		for _, m := range w.servers {
			all += m.pid() + "\n" + shell(w.t, `find "$1/changes" "$2" "$3" -path '*/private/wasmatrix' -prune -print \
				-o ! -type d -printf '%p %C@\n' -o -name 'wasmatrix*' -print | sort`, m.disk, m.path("/tmp"), m.path("/root"))
		}
		return all
	}
	before := state()
	do()
	if after := state(); after != before {
		w.t.Errorf("the servers have changed:\n%s", shell(w.t, `diff <(echo "$1") <(echo "$2") || true`, before, after))
	}
}

// pid returns the id of the node's process, or 0.
func (m *machine) pid() string { return m.run("systemctl show --property MainPID --value wasmatrix") }

// leader returns the server that leads.
func (w *world) leader() *machine {
	w.t.Helper()
	var status struct{ Leader struct{ Name string } }
	must(w.t, json.Unmarshal([]byte(w.b.run("wasmatrix status -o json")), &status))
	return w.servers[status.Leader.Name[0]-'a']
}

// waitReady waits until the first three servers have current copies of all data.
func (w *world) waitReady() {
	w.t.Helper()
	rig.Wait(w.t, "three copies", patience, func() error {
		_, err := w.b.try(`wasmatrix status | tee /dev/stderr | grep '^copies: *3 of 3$'`)
		return err
	})
}

// cutPower ends a server without a last packet.
func (m *machine) cutPower() {
	m.t.Helper()
	shell(m.t, "for net in public private; do ip link set dev $1-$net down; done", m.name)
	m.run("pid=" + m.pid() + `; kill -STOP $(awk '/^PPid/ { print $2 }' /proc/$pid/status); kill -KILL $pid`)
}

// pointShopAt adds records by hand.
func (w *world) pointShopAt(servers ...*machine) {
	for _, m := range servers {
		w.dns.Add(shop + ". 60 A " + m.public)
	}
}

// setDNS hands the shop's name to the cluster.
func (w *world) setDNS() {
	w.t.Helper()
	must(w.t, os.WriteFile(w.laptop.path("/root/key"), []byte(knot.Secret+"\n"), 0o600))
	w.types("dns set '" + w.dns.URL + "' --adopt " + shop + " <key")
	rig.Wait(w.t, "the adoption", patience, func() error {
		_, err := w.laptop.try("wasmatrix dns status | grep '^" + shop + " *kept'")
		return err
	})
}

// hasRecords returns an error unless a name leads to exactly these servers.
func (w *world) hasRecords(name string, servers ...*machine) error {
	var want []string
	for _, m := range servers {
		want = append(want, m.public)
	}
	return rig.Want(name, fmt.Sprint(w.dns.Lookup(name, dns.TypeA)), fmt.Sprint(want))
}

func (w *world) waitRecords(name string, servers ...*machine) {
	w.t.Helper()
	rig.Wait(w.t, "the records", patience, func() error { return w.hasRecords(name, servers...) })
}

// visit sends a request with HTTPS to a server. The response is nil if the server doesn't answer.
func (w *world) visit(m *machine, url string) (*http.Response, error) {
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: w.authority.Roots},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, m.public+":443")
		},
	}}
	return welcomes(&client, "https://"+url)
}

// welcomes returns an error unless the shop or the site answers at a URL.
func welcomes(client *http.Client, url string) (*http.Response, error) {
	resp, err := client.Get(url)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp, errors.Join(err, rig.Want("the answer of "+url, resp.Status+": "+string(body), "200 OK: welcome"))
}

func (w *world) waitShop(servers ...*machine) {
	w.t.Helper()
	for _, m := range servers {
		rig.Wait(w.t, "HTTPS on "+m.name, patience, func() error {
			_, err := w.visit(m, shop)
			return err
		})
	}
}

// underLoad places orders at the first three servers while do runs. A visitor tries the next
// address only if it gets no response. It fails the test if an acknowledged order is lost.
func (w *world) underLoad(do func()) (sent, failed int64) {
	w.t.Helper()
	ctx, stop := context.WithTimeout(w.t.Context(), 5*patience)
	var orders, failures atomic.Int64
	var visitors sync.WaitGroup
	defer visitors.Wait()
	defer stop()
	for first := range 3 {
		visitors.Go(func() {
			for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
				var resp *http.Response
				var err error
				for i, id := 0, orders.Add(1); i < 3 && resp == nil; i++ {
					resp, err = w.visit(w.servers[(first+i)%3], fmt.Sprint(shop, "/", id))
				}
				if err != nil {
					failures.Add(1)
					w.t.Logf("a request has failed at %s: %v", time.Now().Format(time.StampMilli), err)
				}
			}
		})
	}
	do()
	stop()
	visitors.Wait()
	sent, failed = orders.Load(), failures.Load()
	w.b.run(fmt.Sprintf(`wasmatrix sql shop "SELECT iif(count(*) >= %d, 'kept', 'lost') AS orders FROM orders" | grep kept`,
		sent-failed))
	return sent, failed
}
