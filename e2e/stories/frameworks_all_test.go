//go:build all

package stories

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

// visit is a request, and a part of its answer. With a body it is a POST, of JSON or of a form.
type visit struct{ path, body, want string }

// eventually begins the wanted text of a visit that is repeated until it has that.
const eventually = "eventually "

var (
	ofPages = []visit{{"/?word=Gr%C3%BC%C3%9Fe", "", "Grüße"}, {"/api", `{"a":["ü"]}`, `{"a":["ü"]}`}, {"/none", "", ""}}
	action  = visit{"/?index", "word=one", "303 word /?word=saved"}
	account = `{"name":"A","email":"a@example.com","password":"correct horse"}`

	ofWorkers = map[string][]visit{
		"astro": append(ofPages, action), "sveltekit": append(ofPages, action), "react-router": append(ofPages, action),
		"nuxt": ofPages, "tanstack": ofPages, "koa": ofPages,
		"next": append(ofPages, action, visit{"/cached/one", "", "MISS <main>one"}, visit{"/cached/one", "", eventually + "HIT"},
			visit{"/", "word=two", "303"}, visit{"/cached/one", "", "HIT <main>one"},
			visit{"/", "word=renewed", "303"}, visit{"/cached/one", "", eventually + "HIT <main>renewed"},
			visit{"/timed/one", "", "MISS <main>renewed"}, visit{"/timed/one", "", eventually + "STALE <main>renewed"},
			visit{"/", "word=later", "303"}, visit{"/timed/one", "", eventually + "STALE <main>later"}),
		"prisma":    {{"/", `{"email":"a"}`, `"id":1`}, {"/", `{"email":"a"}`, "P2002"}, {"/", "", "Grüße"}},
		"libraries": {{"/login", "", "true"}, {"/picture", "", "PNG"}, {"/picture", "", "PNG"}, {"/limit", "", "true"}},
	}
	ofProcesses = map[string][]visit{
		"express": {
			{"/notes", `["<ä>","b"]`, "<Ä>"}, {"/notes", `["c","b"]`, "SQLITE_CONSTRAINT_UNIQUE"}, {"/notes", `[`, "400"},
			{"/", "", "b</p></main>"}, {"/style.css", "", "teal"}, {"/visits", "", "1"}, {"/visits", "", "json 2"},
			{"/upload", "file=" + strings.Repeat("0123456789", 300_000), "90123"}, {"/none", "", "404"},
			{"/values", "", "9007199254740993"}, {"/passwords", "", "true,false,false"}, {"/clients", "", "4000,3"},
		},
		"auth": {
			{"/api", `{"n":"7"}`, `{"n":7}`}, {"/api", `{}`, "FST_ERR_VALIDATION"}, {"/api/auth/sign-up/email", account, "200"},
			{"/api/auth/sign-out", `{}`, "200"}, {"/api/auth/get-session", "", "null"},
			{"/api/auth/sign-in/email", strings.Replace(account, "correct", "wrong", 1), "401"},
			{"/api/auth/sign-in/email", account, "200"}, {"/api/auth/get-session", "", "a@example.com"},
		},
	}
)

//test:large
func TestLargeFrameworksAnswerAsInWorkerdAndNode(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("it installs 1,200 packages; run `make large`")
	}
	f, ready := rig.InstallFrameworks(t), product.WithJavaScript(t)
	compare := func(name, script, deploy string, visits []visit) {
		app := strings.Fields(name)[0]
		t.Run(name, func(t *testing.T) {
			p := project{t, ready.Form(t, 1).Any(), f.Build(t, app)}
			peer, _ := f.Serve(t, app, script)
			p.types("rm -f wasmatrix.yaml; "+deploy, 0, "")
			ours, theirs := &visitor{url: ingress(p.node)}, &visitor{url: "http://" + peer}
			for _, v := range visits {
				if got, want := ours.make(t, v), theirs.make(t, v); got != want {
					t.Errorf("%s answers\n%.2000s\nbut the peer\n%.2000s", v.path, got, want)
				}
			}
			if t.Failed() {
				t.Log(p.types("wasmatrix logs "+p.node.PS()[0].Name+" | tail -30", 0, " … "))
			}
		})
	}
	for app, visits := range ofWorkers {
		compare(app, rig.InWorkerd, "wasmatrix deploy", visits)
	}
	for app, visits := range ofProcesses {
		compare(app, "server.js", "wasmatrix init && wasmatrix deploy", visits)
	}

	postgres := sqlserver.Postgres(t)
	mail, _ := f.Serve(t, "drivers", "mail.js")
	host, port, _ := net.SplitHostPort(mail)
	database, _, _ := strings.Cut(postgres.URL(sqlserver.Database), "?")
	visitWith := func(options string) []visit {
		return []visit{{"/", fmt.Sprintf(`{"database":%q,"mail":{"host":%q,"port":%s}}`, database+options, host, port), "app true"}}
	}
	run := fmt.Sprintf("wasmatrix run --http / --memory 256MiB --capability tcp=tcp:connect:%s,tcp:connect:%s", postgres.Addr, mail)
	compare("drivers", "server.js", run+" index.js", visitWith(""))
	compare("drivers in a process", "server.js", run+" --process server.js", visitWith("?sslmode=require&uselibpqcompat=true"))
}

// visitor is a browser with cookies, which remembers the action of Next's form.
type visitor struct {
	url, action string
	cookies     map[string]string
}

var (
	mainElement = regexp.MustCompile(`(?s)<main>.*</main>`)
	actionField = regexp.MustCompile(`\$ACTION_ID_\w+`)
	// varying matches ids, tokens, times and addresses.
	varying = regexp.MustCompile(`"(\w{32}|20[2-9]\d-[\d:.TZ-]+)"|"ipAddress":"[^"]*"`)
)

// make returns an answer without what differs each time.
func (b *visitor) make(t *testing.T, v visit) (answer string) {
	t.Helper()
	want, waits := strings.CutPrefix(v.want, eventually)
	check := func() error {
		answer = b.send(t, v)
		return contains(answer, want)
	}
	if waits {
		rig.Wait(t, v.path, patience, check)
	} else if err := check(); err != nil {
		t.Errorf("%s%s: %.1000s", b.url, v.path, err)
	}
	return answer
}

func (b *visitor) send(t *testing.T, v visit) string {
	t.Helper()
	resp, err := http.DefaultTransport.RoundTrip(b.request(t, v))
	must(t, err)
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	must(t, err)
	body, parts := string(content), []string{resp.Status[:3]}
	if b.cookies == nil {
		b.cookies, b.action = map[string]string{}, actionField.FindString(body)
	}
	for _, c := range resp.Cookies() {
		b.cookies[c.Name], parts = c.Name+"="+c.Value, append(parts, c.Name)
	}
	kind, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	if kind == "text/html" {
		body = mainElement.FindString(body)
	}
	parts = append(parts, resp.Header.Get("Location"), kind, resp.Header.Get("X-Nextjs-Cache"), varying.ReplaceAllString(body, "…"))
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), " ")
}

func (b *visitor) request(t *testing.T, v visit) *http.Request {
	t.Helper()
	method, kind, body := http.MethodPost, "application/json", v.body
	switch name, value, _ := strings.Cut(body, "="); name {
	case "":
		method = http.MethodGet
	case "word", "file":
		const part = "--B\r\nContent-Disposition: form-data; name=%q%s\r\n\r\n%s\r\n"
		kind, body = "multipart/form-data; boundary=B", fmt.Sprintf(part+part+"--B--\r\n",
			cmp.Or(b.action, "other"), "", "", name, map[string]string{"file": `; filename="a"`}[name], value)
	}
	r, err := http.NewRequestWithContext(t.Context(), method, b.url+v.path, strings.NewReader(body))
	must(t, err)
	r.Host, r.Header = "app.test", http.Header{
		"Origin": {"http://app.test"}, "Accept": {"text/html,*/*"}, "Content-Type": {kind},
		"Cookie": {strings.Join(slices.Collect(maps.Values(b.cookies)), "; ")},
	}
	return r
}
