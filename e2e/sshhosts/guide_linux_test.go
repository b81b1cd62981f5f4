//go:build all

package sshhosts

import (
	"cmp"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/e2e/knot"
	"github.com/wasmatrix/wasmatrix/e2e/pages"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

//test:alone
//test:nightly
func TestGuideWorksFromEmptyHostsToTheirLoss(t *testing.T) {
	w := newWorld(t)
	r := newReader(w)
	laptop := func(script string) func() { return func() { w.laptop.run(script) } }
	// The guide asks for these steps in words, or takes them for granted.
	unwritten := map[string]map[string]func(){
		"your-server.md": {"Write the app file: ": laptop(`cp -r /rig/guide/* .; cd wiki; echo SESSION_KEY=hush >.env
			sqlite3 wiki.db "CREATE TABLE pages (title TEXT); INSERT INTO pages VALUES ('Home'), ('Help')"`)},
		"team.md": {"Add a colleague: wasmatrix login": func() {
			w.a.run("useradd --create-home --password '*' ada")
			w.laptop.run("cp ada.token /home/ada")
		}},
		// Without other visitors, the one failed request would be a problem for a minute.
		"logs.md": {"Follow an error: wasmatrix logs": laptop("curl 'https://notes.example.test/api/notes?[1-100]'")},
		// The page's time has whole seconds, and must be later than the changes of the pages before.
		"undo.md": {"Restore an app: ": laptop(`now=$(date +%s); while [ $(date +%s) = $now ]; do sleep 0.1; done`)},
		"upgrade.md": {"Upgrade wasmatrix: ": laptop(
			"rm /usr/local/bin/wasmatrix; cp /rig/wasmatrix /usr/local/bin; echo >>/usr/local/bin/wasmatrix")},
		"lost-host.md": {"Switch a host off: curl https:": w.c.cutPower},
		"lost-cluster.md": {"Restore on new hosts: ": func() {
			w.waitBackup()
			for _, m := range []*machine{w.a, w.b, w.d} {
				m.cutPower()
			}
			for _, name := range []string{"x", "y", "z"} {
				w.rent(name)
			}
		}},
	}
	for _, page := range pages.Guide {
		t.Log(page)
		must(t, pages.Follow(filepath.Join("..", "..", "docs", "guide", page), unwritten[page], r.types))
	}
}

// reader is a user who types the commands of the guide on the laptop.
type reader struct {
	w *world
	// ours replaces the guide's domain and services by those of the world.
	ours *strings.Replacer
}

func newReader(w *world) *reader {
	w.t.Helper()
	const web = "pref 1 iif home ipproto tcp dport 80-443 lookup main"
	shell(w.t, "ip rule add "+web)
	w.t.Cleanup(func() { shell(w.t, "ip rule del "+web) })

	s3 := storetest.Start(w.t).Storage
	bucket, err := url.Parse(s3.GetEndpoint())
	must(w.t, err)
	storage := w.serve(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(bucket)
		r.Out.Host = r.In.Host // it is signed
	}})
	receiver := w.serve(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))

	// Other tests verify the certificates. With connect-timeout, curl gives up on a dead host sooner.
	w.laptop.run(`printf 'silent\nshow-error\ninsecure\nconnect-timeout 6\n' >.curlrc; echo ` + knot.Secret + ` >key
		mkdir /home/ada; touch /home/ada/shell
		echo export AWS_ENDPOINT_URL=` + storage + " AWS_REGION=" + s3.GetRegion() + " >shell")
	return &reader{w, strings.NewReplacer(
		"--acme ", "--acme-ca "+w.authority.URL+" --acme ",
		"cloudflare://example.com", "'"+w.dns.URL+"' <~/key",
		"https://uptime.example.com", receiver,
		"https://ntfy.sh", "--format ntfy "+receiver,
		"example.com", "example.test",
		"s3://BUCKET/PREFIX", s3.GetUrl(),
		"KEY_ID=…", "KEY_ID="+s3.GetAccessKeyId(),
		"ACCESS_KEY=…", "ACCESS_KEY="+s3.GetSecretAccessKey(),
		"wasmatrix dev", `wasmatrix dev >~/dev 2>&1 &
			until grep -q '8080/$' ~/dev; do kill -0 $!; sleep 0.1; done; kill -INT $!; wait $!; cat ~/dev`,
	)}
}

// serve runs a service of the internet, and returns its URL.
func (w *world) serve(handler http.Handler) string {
	w.t.Helper()
	ln, err := net.Listen("tcp", gateway+":0")
	must(w.t, err)
	server := &httptest.Server{Listener: ln, Config: &http.Server{Handler: handler}}
	server.Start()
	w.t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	return server.URL
}

// waits matches the commands that show something which takes a moment, such as a certificate or a
// failover. A reader repeats them.
var waits = regexp.MustCompile(`^curl https:|^wasmatrix (logs|routes|status|app ls|backup (status|verify))\b`)

// types runs a command with the directory and the variables that the last one has left. A
// colleague has a home directory of their own.
func (r *reader) types(c pages.Command) (output string) {
	r.w.t.Helper()
	home, began := "/root", time.Now()
	if c.Prompt != "" {
		home = "/home/" + c.Prompt
	}
	script := r.ours.Replace(c.Text)
	if c.Fails() {
		script = "code=0; " + script + " || code=$?; [ $code = 1 ]"
	}
	run := func() error {
		out, err := r.w.laptop.try("HOME=" + home + "; cd; . ./shell\n" + script +
			"\n" + `[ $? = 0 ]; { export -p; echo "before='$before'; cd '$PWD'"; } >~/shell`)
		output = strings.ReplaceAll(out, "example.test", "example.com")
		return cmp.Or(err, c.Check(output))
	}
	if waits.MatchString(c.Text) {
		rig.Wait(r.w.t, c.Text, patience, run)
	} else {
		must(r.w.t, run())
	}
	r.w.t.Logf("%s$ %s   # %.1f s\n%s", c.Prompt, c.Text, time.Since(began).Seconds(), output)
	return output
}
