//go:build all

package stories

import (
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestNodeServerIsAProcess(t *testing.T) {
	t.Parallel()
	s := &processStory{cluster: product.Form(t, 3)}
	s.project = project{t, s.cluster.Any(), t.TempDir()}
	must(t, os.CopyFS(s.dir+"/chat", os.DirFS("testdata/node")))
	s.dir += "/chat"
	s.has("package.json", "{}")
	said := s.types("wasmatrix version && wasmatrix init && wasmatrix deploy", 0, "(?s).*")
	if strings.Count(said, "(the older engine)") != strings.Count(said, "run in the older engine") {
		t.Errorf("version and deploy disagree about the engine:\n%s", said)
	}
	s.node = s.cluster.Nodes()[(slices.Index(s.cluster.Nodes(), s.host(t))+1)%3]
	serves(t, s.node, "/sockets", "200 0")

	waiting, err := http.Get(ingress(s.node) + "/wait")
	must(t, err)
	socket, _, err := websocket.Dial(t.Context(), ingress(s.node), nil)
	must(t, err)
	must(t, contains(answer(http.Get(ingress(s.node)+"/say/one")), "200 said"))
	_, message, err := socket.Read(t.Context())
	must(t, errors.Join(err, contains(answer(waiting, nil)+string(message), "200 oneone"), socket.CloseNow()))
	serves(t, s.node, "/sockets", "200 0")

	s.types("wasmatrix update --run-timeout 5s chat.web", 0, "")
	serves(t, s.node, "/file/stopped", "200 in order")
	must(t, contains(answer(http.Get(ingress(s.node)+"/hang")), "50"))
	serves(t, s.node, "/", "200 one")
	s.types("wasmatrix update --run-timeout 2m chat.web", 0, "")

	rig.WaitReady(t, s.cluster.Nodes()...)
	host := s.host(t)
	must(t, contains(answer(http.Get(ingress(s.node)+"/say/two")), "200 said"))
	host.Kill()
	serves(t, s.cluster.Any(), "/", "200 one,two")
	serves(t, s.cluster.Any(), "/file/said", "200 onetwo")

	s.node = s.cluster.Any()
	before := s.types("date -u +%FT%T.%NZ", 0, `\S+`)
	answers(t, s.node, "/say/three", "200 said")
	s.types("wasmatrix app restore chat --yes --to "+before, 0, "")
	serves(t, s.node, "/", "200 one,two")
	answers(t, s.node, "/say/four", "200 said")
	serves(t, s.node, "/file/said", "200 onetwofour")
	s.types("wasmatrix app clone chat copy && wasmatrix app rm --yes --data chat && "+
		"sed -i 's/^app: .*/app: copy/' wasmatrix.yaml && wasmatrix deploy", 0, "")
	serves(t, s.node, "/", "200 one,two,four")
	serves(t, s.node, "/file/said", "200 onetwofour")
}

// The node dies while a batch gathers, and then while its dead letters move.
func TestBatchesOutlastTheirNode(t *testing.T) {
	p := newProject(t)
	p.has("wrangler.json", `{"name": "shop", "main": "a.js", "kv_namespaces": [{"binding": "KV", "id": ""}],
		"queues": {"producers": [{"binding": "MAIL", "queue": "mail"}], "consumers": [{"queue": "dead", "max_batch_timeout": 1},
			{"queue": "mail", "max_batch_size": 100, "max_batch_timeout": 15, "max_retries": 0, "dead_letter_queue": "dead"}]}}`,
		"a.js", `export default {
		async fetch(r, env) {
			if (r.url.endsWith('/send')) await env.MAIL.sendBatch(Array.from({ length: 99 }, (_, body) => ({ body })));
			return new Response((await env.KV.list()).keys.length + ' buried') },
		async queue({ queue, messages }, env) {
			if (queue == 'mail') throw new Error('no');
			for (const m of messages) await env.KV.put('k' + m.body, '') } }`)
	p.types("wasmatrix deploy", 0, "")
	answers(t, p.node, "/send", "200")
	prints(t, p.node, `"running": 99`, "queue", "ls", "--output", "json")
	p.node.Kill()
	p.node.Restart()
	prints(t, p.node, "has moved to queue dead", "logs", "shop")
	p.node.Kill()
	p.node.Restart()
	serves(t, p.node, "/", "200 99 buried")
}

func TestWorkersGetBatchesAndDeadLetters(t *testing.T) {
	p := newProject(t)
	p.has("wrangler.json", `{"name": "shop", "main": "a.js", "queues": {"producers": [{"binding": "MAIL", "queue": "mail"}],
		"consumers": [{"queue": "dead", "max_batch_timeout": 1},
			{"queue": "mail", "max_batch_size": 2, "max_batch_timeout": 60, "max_retries": 1, "dead_letter_queue": "dead"}]}}`,
		"a.js", `export default {
		async fetch(r, env) {
			await env.MAIL.sendBatch([true, false].map((good) => ({ body: { good, sent: Date.now() } })));
			return new Response('sent') },
		queue({ queue, messages }) {
			const delayed = messages.every((m) => Date.now() - m.body.sent >= 3000);
			if (queue == 'dead') return messages.forEach((m) => console.log('buried', m.body.good, delayed));
			console.log('a batch of', messages.length);
			for (const m of messages) m.body.good && m.attempts == 2 ? m.ack() : m.retry({ delaySeconds: 3 });
			throw new Error('too late to matter') } }`)
	p.types("wasmatrix deploy", 0, "")
	serves(t, p.node, "/", "200 sent")
	rig.Wait(t, "the dead letters", patience, func() error {
		logs := run(t, p.node, "logs", "shop")
		got := [3]int{strings.Count(logs, "a batch of 2"), strings.Count(logs, "buried"), strings.Count(logs, "buried false true")}
		return rig.Want("the number of batches and dead letters in "+logs, got, [3]int{2, 1, 1})
	})
}

func TestWorkersUseMessagesSignedURLsAndHyperdrive(t *testing.T) {
	p := newProject(t)
	p.has("wrangler.json", `{"name": "shop", "main": "a.js", "hyperdrive": [{"binding": "PG", "id": "1"}],
		"r2_buckets": [{"binding": "FILES", "bucket_name": "files"}],
		"wasmatrix": {"count": 1, "warm": ["/nonce"], "capability": {"messaging": ["msg:publish", "msg:subscribe"]}}}`,
		"a.js", `import { publish, signedURL, subscribe } from 'wasmatrix:app';
		export default { async fetch(r, env) {
			if (r.url.endsWith('/nonce')) return new Response(crypto.randomUUID());
			if (r.url.endsWith('/pg')) return new Response([env.PG.host, env.PG.port, env.PG.password].join());
			if (r.url.endsWith('/visits')) {
				for (let n = 0; n < 1001; n++) subscribe('room', () => {})();
				return new Response('ended subscriptions count towards no limit') }
			await env.FILES.put('a', 'content');
			const [client, server] = Object.values(new WebSocketPair());
			server.accept();
			server.addEventListener('close', subscribe('room', (m) => server.send(m.text())));
			server.addEventListener('message', async ({ data }) => publish('room', await signedURL(data, { bucket: env.FILES })));
			return new Response(null, { status: 101, webSocket: client }) } }`)
	set := p.types("wasmatrix deploy", 2, `wasmatrix secret set [\w./-]+`)
	p.types(set+" postgres://a:p%40ss@db.test/shop && wasmatrix deploy", 0, "are not warm: … http-reuse")
	serves(t, p.node, "/pg", "200 db.test,5432,p@ss")
	serves(t, p.node, "/visits", "200 ended subscriptions count towards no limit")
	one, _, err := websocket.Dial(t.Context(), ingress(p.node), nil)
	must(t, err)
	other, _, err := websocket.Dial(t.Context(), ingress(p.node), nil)
	must(t, errors.Join(err, one.Write(t.Context(), websocket.MessageText, []byte("a"))))
	_, signed, err := other.Read(t.Context())
	must(t, errors.Join(err, one.CloseNow(), other.CloseNow()))
	serves(t, p.node, string(signed), "200 content")
}
