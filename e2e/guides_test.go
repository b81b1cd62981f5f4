//go:build all

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/e2e/pages"
	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

//test:large
func TestLargeGuideForPocketBaseWorks(t *testing.T) {
	r := newReader(t, "shop")
	old, err := filepath.Abs(filepath.Join("testdata", "oldpocketbase"))
	if err != nil {
		t.Fatal(err)
	}
	hasAvatar := func() { r.shows("curl -L https://shop.example.com/ada", "<svg") }
	r.follow("pocketbase.md", map[string]func(){
		// The reader begins with an earlier version, so that the upgrade has something to do.
		"Start it: wasmatrix deploy": func() { r.types("go get github.com/pocketbase/pocketbase@v0.36.8 && go mod tidy") },
		"Move your data in: ": func() {
			r.types("cp -R '" + old + "' ../old && go build -o ../old/pocketbase && (cd ../old && ./pocketbase migrate up)")
		},
		"Add a backup: ":                            func() { r.shows("curl https://shop.example.com/old.txt", "the old page") },
		"Lose a host: wasmatrix app ls":             r.waitForCode,
		"Lose a host: curl":                         r.losesHost,
		"Undo a mistake: ":                          hasAvatar,
		"Upgrade PocketBase: wasmatrix app restore": hasAvatar,
		"Move out: ":                                hasAvatar,
		"Move out: wasmatrix app rm": func() {
			r.shows("cat pb_data/storage/*/*/*.svg", "<svg")
			r.shows("go run . superuser upsert me@example.com 'only for this test'", "Successfully saved")
			r.shows("grep -c ada@example.com pb_data/data.db", "")
		},
	})
}

//test:large
func TestLargeGuideForNextJSWorks(t *testing.T) {
	needNode22(t)
	r := newReader(t, "guestbook")
	const site = "https://guestbook.example.com/"
	r.follow("nextjs.md", map[string]func(){
		"Move your data in: ": func() {
			r.types(`node -e "require('better-sqlite3')('notes.db').prepare('INSERT INTO notes (text) VALUES (?)').run('Hello')"`)
		},
		"Lose a host: ": func() {
			action := regexp.MustCompile(`\$ACTION_ID_\w+`).FindString(r.types("curl " + site))
			r.types("curl -H 'Origin: " + strings.TrimSuffix(site, "/") + "' -F '" + action + "=' -F text=Goodbye " + site)
			if log := r.types("wasmatrix logs guestbook"); strings.Contains(log, "cannot guarantee") {
				t.Errorf("Next.js has complained:\n%s", log)
			}
			r.losesHost()
		},
		"Move out: wasmatrix app rm": func() {
			r.shows(`node -p "require('better-sqlite3')('../notes.db').prepare('SELECT text FROM notes').pluck().all() + ''"`,
				"Hello,Goodbye")
		},
	})
}

// The project has none of the flags and not the shim that it needs.
//
//test:large
func TestLargeGuideForRustWorks(t *testing.T) {
	app := initLargeApp(t, "axum")
	app.run("rm -r .cargo shim wasmatrix.yaml && sed -i.old /wasmatrix.shim/d Cargo.toml src/main.rs")
	n := product.Form(t, 1).Any()
	app.env = append(app.env, "WASMATRIX_ADDR="+n.Addr())
	types := func(c pages.Command) string { return app.run(c.Text) }
	if err := pages.Follow(filepath.Join("..", "docs", "guide", "rust.md"), nil, types); err != nil {
		t.Fatal(err)
	}
	if said := app.run("curl -sf http://" + n.IP + ":8080/api/notes"); said != "[]" {
		t.Error(said)
	}
}

// reader is a user who follows a guide in one shell, with three hosts, a domain and a bucket.
type reader struct {
	*newApp

	cluster *acmeCluster
	app     string
	entry   *rig.Node // gets the commands and the requests
	bucket  *strings.Replacer
}

func newReader(t *testing.T, app string) *reader {
	t.Helper()
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("downloads packages and compiles for minutes; run `make large`")
	}
	r := &reader{newApp: appIn(t, t.TempDir()), cluster: formACME(t, product, 3, pebble.Config{}), app: app}
	waitVoters(t, r.cluster.Cluster, 3)
	s3 := storetest.Start(t).Storage
	r.bucket = strings.NewReplacer("s3://BUCKET/PREFIX", s3.GetUrl(),
		"KEY_ID=…", "KEY_ID="+s3.GetAccessKeyId(), "ACCESS_KEY=…", "ACCESS_KEY="+s3.GetSecretAccessKey())
	r.env = append(r.env, "TOP="+r.dir, "CURL_HOME="+r.dir, "AWS_ENDPOINT_URL="+s3.GetEndpoint(), "AWS_REGION="+s3.GetRegion(),
		npmPin, "npm_config_yes=true", "NEXT_TELEMETRY_DISABLED=1")
	r.run("touch shell")
	r.use(r.cluster.Any())
	return r
}

// use sends all further commands and requests to a node.
func (r *reader) use(n *rig.Node) {
	r.t.Helper()
	r.entry = n
	r.cluster.authority.Name(n.IP, r.app+".example.com")
	r.types("export WASMATRIX_ADDR=" + n.Addr())
	const usual = "silent\nshow-error\nfail-with-body\nnoproxy *\ninsecure\n" // waitForCertificate verifies it
	settings := usual + fmt.Sprintf("connect-to \"::%s:%d\"\n", n.IP, pebble.TLSPort)
	if err := os.WriteFile(filepath.Join(r.dir, ".curlrc"), []byte(settings), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// follow runs the commands of a page, and the functions in extra as [pages.Follow] describes.
func (r *reader) follow(page string, extra map[string]func()) {
	r.t.Helper()
	extra["Add a domain: curl"] = r.waitForCertificate
	err := pages.Follow(filepath.Join("..", "docs", "guide", page), extra, func(c pages.Command) string {
		return r.types(r.bucket.Replace(c.Text))
	})
	if err != nil {
		r.t.Fatal(err)
	}
}

// types runs a command with the directory and the variables that the last one has left.
func (r *reader) types(command string) string {
	r.t.Helper()
	began := time.Now()
	output := r.run(`set -a; . "$TOP/shell"; { ` + command + "\n" + `} && { export -p; echo "cd '$PWD'"; } >"$TOP/shell"`)
	r.t.Logf("$ %s   # %.1f s\n%.2000s", command, time.Since(began).Seconds(), output)
	return output
}

func (r *reader) shows(command, want string) {
	r.t.Helper()
	wantWords(r.t, command, r.types(command), want)
}

func (r *reader) waitForCertificate() {
	r.t.Helper()
	rig.Wait(r.t, "the certificate", time.Minute, func() error {
		resp, err := r.cluster.client(r.entry).Head("https://" + r.app + ".example.com/")
		if err != nil {
			return err
		}
		return resp.Body.Close()
	})
}

func (r *reader) waitForCode() {
	r.t.Helper()
	rig.Wait(r.t, "the other nodes to compile the app", buildPatience, func() error {
		return rig.Want("ready nodes", len(r.entry.Inspect(r.app+".web").ReadyNodes), 2)
	})
}

// losesHost kills the node that runs the app, for the rest of the test.
func (r *reader) losesHost() {
	r.t.Helper()
	r.waitForCode()
	r.cluster.Get(r.entry.Inspect(r.app + ".web").NodeName).Kill()
	r.use(r.cluster.Any())
}
