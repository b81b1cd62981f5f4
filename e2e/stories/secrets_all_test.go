//go:build all

package stories

import (
	"net/http"
	"testing"
)

const deployWithSecrets = "wasmatrix deploy --env-file live.env"

// showsKey deploys an app that answers with the variable KEY, and fails if that is "bad".
func showsKey(t *testing.T, file, settings string) (_ project, answers func(value string)) {
	t.Helper()
	p := newProject(t)
	p.has("a.js", "export default { fetch(r, env) { if (env.KEY == 'bad') throw 0; return new Response('<' + env.KEY + '>') } }",
		"live.env", "KEY=one", file, settings)
	p.types(deployWithSecrets, 0, "Release 1 of shop")
	return p, func(value string) {
		t.Helper()
		must(t, contains(answer(http.Get(ingress(p.node))), "200 <"+value+">"))
	}
}

const appWithKey = "app: shop\ncomponents: {web: {module: a.js, http: /, app-secrets: [KEY]}}"

// The deploy after a `secret set` used to bring the leaked key back.
func TestDeployAsksBeforeItOverwritesASecretThatWasSetByHand(t *testing.T) {
	for file, settings := range map[string]string{
		"wasmatrix.yaml": appWithKey, "wrangler.json": `{"name": "shop", "main": "a.js", "wasmatrix": {"count": 1}}`,
	} {
		t.Run(file, func(t *testing.T) {
			p, answers := showsKey(t, file, settings)
			p.types(deployWithSecrets+" --plan --exit-code", 0, "^[^>]*runs like this already.\n$")
			p.types("wasmatrix secret set shop.KEY fresh && "+deployWithSecrets, 1, "overwrites … shop.KEY … --yes")
			p.types(deployWithSecrets+" --plan --exit-code -o json", 3, `"changed": true … overwrites … "secrets": .\s+"shop.KEY"`)
			p.types("echo KEY= >live.env; "+deployWithSecrets+" --yes", 2, "variable KEY is empty … secret rm shop.KEY")
			p.types("echo shop.KEY= >other; echo B=1 >>other; wasmatrix secret import other", 1, "shop.KEY is empty")
			p.types("echo 'B=${A}' | wasmatrix secret import -", 2, "aren't expanded")
			answers("fresh")

			p.types("echo KEY=fresh >live.env; "+deployWithSecrets, 0, "runs like this already")
			p.types("echo KEY=two >live.env; "+deployWithSecrets+" --yes", 0, "secret shop.KEY: changed … Release 2")
			answers("two")
			p.types("echo KEY=one >live.env; "+deployWithSecrets, 1, "overwrites … shop.KEY")

			viewer := "WASMATRIX_TOKEN=" + p.types("wasmatrix token create -q --role viewer", 0, ".+") + " WASMATRIX_ADDR=" + p.node.RPC()
			for _, guess := range []string{"two", "wrong"} {
				plan := "echo KEY=" + guess + " >live.env; " + viewer + " " + deployWithSecrets + " --plan"
				p.types(plan, 0, "shop.KEY: not compared … unless a secret has another value")
				p.types(plan+" --exit-code", 1, "can't tell whether")
			}
		})
	}
}

func TestRollbackTakesBackOnlyTheSecretsOfDeploys(t *testing.T) {
	p, answers := showsKey(t, "wasmatrix.yaml", appWithKey)
	p.types("echo KEY=two >live.env; "+deployWithSecrets+" --plan", 0, "shop.KEY: new value … would be release 2")
	p.types(deployWithSecrets, 0, "Release 2 of shop is running")
	answers("two")
	p.types("echo KEY=bad >live.env; "+deployWithSecrets, 1, "release 3 of shop failed, and was undone")
	answers("two")
	p.types("wasmatrix app rollback shop", 0, "secret shop.KEY: changed … copy of release 1")
	answers("one")
	p.types("wasmatrix app rollback shop", 0, "copy of release 2")
	p.node.Kill()
	p.node.Restart()
	serves(t, p.node, "/", "200 <two>")

	p.types("wasmatrix secret set shop.KEY fresh && wasmatrix app rollback shop 1", 0, "don't return to their values … shop.KEY")
	answers("fresh")
	p.types("wasmatrix secret undo shop.KEY", 0, "1/1")
	answers("two")
	p.types("wasmatrix app erase-history --yes shop && wasmatrix secret undo shop.KEY", 1, "has no earlier value")
	p.types("wasmatrix secret set shop.KEY 3 && wasmatrix app rm shop && wasmatrix secret undo shop.KEY", 1, "has no earlier value")
}

func TestRestoreWithItsReleaseReturnsToItsSecrets(t *testing.T) {
	p, answers := showsKey(t, "wasmatrix.yaml", appWithKey)
	p.types("wasmatrix sql shop 'CREATE TABLE t (x)' && echo KEY=two >live.env && "+deployWithSecrets, 0, "Release 2")
	const restore = "wasmatrix app restore shop --to 'before release 2' --with-release"
	p.types(restore+" --plan", 0, "the secrets shop.KEY to release 1")
	p.types(restore+" --yes", 0, "has the code of release 1")
	answers("one")
	p.node.Kill()
	p.node.Restart()
	serves(t, p.node, "/", "200 <one>")
}

func TestSecretOfAWorkerDoesNotHideAVariableOfTheCommand(t *testing.T) {
	p, _ := showsKey(t, "wrangler.json", `{"name": "shop", "main": "a.js", "wasmatrix": {"count": 1}}`)
	p.types("wasmatrix deploy --set KEY=two", 1, "--set KEY has no effect")
	p.types("echo NONE= >live.env; "+deployWithSecrets, 0, "runs like this already")
}

func TestSecretOfSpinDoesNotReturnToItsDefault(t *testing.T) {
	p := newProject(t)
	const command = "\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00\x05\x03\x01\x00\x01" +
		"\x07\x13\x02\x06memory\x02\x00\x06_start\x00\x00\x0a\x04\x01\x02\x00\x0b" // it does nothing
	p.has("a.wasm", command, "spin.toml", `spin_manifest_version = 2
		application = { name = "gate" }
		variables = { pin = { default = "0000", secret = true } }
		trigger.http = [{ route = "/...", component = "web", executor = { type = "wagi" } }]
		component.web = { source = "a.wasm", variables = { pin = "{{ pin }}" } }`)
	p.types("wasmatrix deploy && wasmatrix deploy --set pin=1234 && wasmatrix deploy", 0, "runs like this already .release 2")
	p.types("echo SPIN_VARIABLE_PNI=1 >live.env; "+deployWithSecrets, 1, "runs without … SPIN_VARIABLE_PNI")
	p.types("echo 'SPIN_VARIABLE_PIN=${PIN}' >live.env; "+deployWithSecrets, 2, "aren't expanded")
	p.types("wasmatrix secret set gate.pin 9 && wasmatrix deploy --set pin=1234", 1, "overwrites … gate.pin")
	p.types("wasmatrix deploy --set pin= && wasmatrix deploy", 1, "Release 3 … the current release doesn't use")
}

// A value with which a server crashed used to stay stored, so the next restart took the app down.
func TestSecretWithWhichAServerFailsIsTakenBack(t *testing.T) {
	p := newProject(t)
	p.has("package.json", "{}", "a.js", `const { USER, KEY } = process.env, slow = KEY == 'slow';
		const delay = {slow: 1500, late: 4000}[KEY];
		if (KEY == 'other' && USER != 'other') throw 0;
		const answer = (q, r) => r.writeHead(KEY == 'broken' ? 500 : 200).end('<' + KEY + '>');
		setTimeout(() => { if (slow) throw 0; require('http').createServer(answer).listen(3000) }, delay);
		if (KEY == 'brief') setTimeout(() => { throw 0 }, 300);`,
		"wasmatrix.yaml", "app: shop\ncomponents: {web: {module: a.js, process: true, http: /, app-secrets: [KEY, USER]}}")
	p.types("wasmatrix deploy --set KEY=one --set USER=one", 0, "Release 1")
	p.types(deployUntried+" --set KEY=brief", 1, "release 2 of shop failed, and was undone")
	p.types("wasmatrix secret set shop.KEY slow", 1, "taken back … exit code 1")
	p.types("wasmatrix secret set shop.KEY broken", 1, "taken back … status 500")
	p.types("wasmatrix events", 0, "taken_back")
	p.node.Kill()
	p.node.Restart()
	serves(t, p.node, "/", "200 <one>")
	p.types(`printf 'shop.KEY=other\nshop.USER=other\n' | wasmatrix secret import -`, 0, "shop.KEY … 1/1 +-")
	serves(t, p.node, "/", "200 <other>")
	p.types("wasmatrix secret set --timeout 2s shop.KEY late", 1, "is stored, but 1 of 1 instances don't have it yet")
	serves(t, p.node, "/", "200 <late>")
}
