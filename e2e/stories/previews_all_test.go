//go:build all

package stories

import (
	"net/http"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestPreviewHasACopyAndNothingOfProduction(t *testing.T) {
	p := newProject(t)
	p.has("a.js", `export default { scheduled() {}, async fetch(r, env) {
			if (r.url.endsWith("/self")) return env.SELF.fetch("http://self/")
			return new Response([await env.DB.prepare("SELECT sum(x) AS x FROM t").first("x"), env.KEY ?? "no key"].join())
		} }`,
		"live.env", "KEY=live", "public/a.txt", "file", "migrations/1.sql", "CREATE TABLE t (x);", "wrangler.json",
		`{"name": "shop", "main": "a.js", "d1_databases": [{"binding": "DB"}], "triggers": {"crons": ["0 0 1 1 *"]},
		"assets": {"directory": "public"}, "services": [{"binding": "SELF", "service": "shop"}], "wasmatrix": {"count": 1}}`)
	p.types("wasmatrix deploy --env-file live.env && wasmatrix sql shop 'INSERT INTO t VALUES (1)' && "+
		"wasmatrix sql shop-eu 'CREATE TABLE t (x)'", 0, "Release 1")
	token := p.types("wasmatrix token create -q --previews shop", 0, ".+")
	ci := "export WASMATRIX_TOKEN=" + token + " WASMATRIX_ADDR=" + p.node.RPC() + "; wasmatrix "

	p.has("migrations/2.sql", "INSERT INTO t VALUES (10);")
	log := p.types(ci+"deploy --preview 7 2>&1 && wasmatrix deploy --preview 7 -o json", 0,
		`(?s).*the schedule of … 2.sql … http://shop-7.localhost … preview-password shop 7 … "password_command".*`)
	password, cookie := strings.TrimSpace(p.types(ci+"app preview-password shop 7", 0, `^\w{20,}\n$`)), ""
	if strings.Contains(log, password) {
		t.Errorf("the log has the password:\n%s", log)
	}
	viewer := p.types("wasmatrix token create -q --role viewer", 0, ".+")
	p.types("WASMATRIX_TOKEN="+viewer+" WASMATRIX_ADDR="+p.node.RPC()+" wasmatrix app preview-password shop 7", 1, "operator")
	p.types(ci+"app preview-password shop 8", 1, "there is no preview shop-8")
	gets := func(path, password, sent, want string) {
		t.Helper()
		rig.Wait(t, "the preview to answer "+path, patience, func() error {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, ingress(p.node)+path, nil)
			must(t, err)
			r.Host, r.Header["Cookie"] = "shop-7.localhost", []string{sent}
			r.SetBasicAuth("preview", password)
			resp, err := http.DefaultClient.Do(r)
			if err == nil {
				cookie, _, _ = strings.Cut(resp.Header.Get("Set-Cookie"), ";")
			}
			return contains(answer(resp, err), want)
		})
	}
	gets("/a.txt", "wrong", "wasmatrix-preview=", "401 ")
	gets("/self", password, "", "200 11,no key")
	gets("/a.txt", "one of the app", cookie, "200 file")

	for _, typed := range []string{"deploy", "sql shop-eu 'SELECT 1'", "secret set shop.KEY x", "app previews shop --public"} {
		p.types(ci+typed, 1, "only for the app shop/previews")
	}
	p.has("key.yaml", "app: shop\ncomponents: {api: {module: a.js, http: /, secret: {KEY: shop.KEY}}}")
	p.types(ci+"deploy key.yaml", 1, "only for the app shop/previews … --preview NAME")
	p.types(ci+"deploy --preview eu", 1, "in use for data")
	p.types(ci+"deploy --preview 7 --env-file live.env --plan", 0, "shop-7.KEY: new value")
	p.types("wasmatrix deploy --preview ''", 2, "needs a name")
	p.types("wasmatrix capability grant shop-7.worker sql=sql:database:shop", 1, "is a preview")
	p.types("wasmatrix update --secret KEY=shop.KEY shop-7.worker", 1, "is a preview")

	p.types("wasmatrix app previews shop --public", 0, "")
	p.types(ci+"deploy --preview 7", 1, "is public … may protect it: KEY")
	p.types("wasmatrix secret set test-key test && wasmatrix app previews shop --secret KEY=test-key", 0, "shop-7 +ready")
	p.types(ci+"deploy --preview 7", 0, "")
	p.types("wasmatrix app previews shop --public=false", 0, "")
	p.types(ci+"sql shop-7 'INSERT INTO t VALUES (100)' && wasmatrix deploy --preview 7 && wasmatrix app ls", 0, "shop +in [67]d")
	gets("/", password, "", "200 111,test")
	p.types(ci+"logs shop-7.worker && wasmatrix logs shop-7 --status 200", 0, "/self")

	p.types(ci+"app rm shop --preview 7 && wasmatrix app rm shop --preview eu", 0, "was removed … no preview")
	gets("/", password, "", "404 ")
	serves(t, p.node, "/", "200 1,live")
	if left := p.types("wasmatrix sql --list && wasmatrix secret ls", 0, "(?s).*shop-eu.*"); strings.Contains(left, "shop-7") {
		t.Errorf("the preview has left something:\n%s", left)
	}

	p.types("wasmatrix run --name tenants --http '*.tenants.test/' --redirect https://shop.test/", 0, "")
	p.types("wasmatrix app previews shop --domain tenants.test", 1, "take shop-.+ of tenants … add --yes")
	p.types("wasmatrix app previews shop --public --domain shop.test 2>&1", 0, "takes shop-.+ from the route")
	p.types("wasmatrix app rm shop && wasmatrix app previews shop", 0, "shop.test … public:? +false")
	p.types("wasmatrix app previews shop --domain ''", 0, "localhost")
}
