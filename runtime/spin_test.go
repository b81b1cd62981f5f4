//go:build all

//test:norace

package runtime

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// shop is a component of a Spin app with these variables.
type shop map[string]string

func (shop) Bucket(label string) string     { return "shop." + label }
func (shop) Database(label string) string   { return "shop." + label }
func (s shop) Variables() map[string]string { return s }

func TestComponentsUseSpinsStores(t *testing.T) {
	const mayAll = "kv=kv:read,kv:write,kv:delete"
	runScripts(t, newEngines(), sqlScript{"keys", mayAll, `
		for (const version of [kv2, kv3]) {
			const store = await version.Store.open('default');
			await store.set('größe', Uint8Array.of(0, 255));
			print(await store.get('größe'), await store.exists('größe'));
			await store.delete('größe');
			await store.delete('größe');
			print(await store.get('größe'), await store.exists('größe'));
		}`, `
[0 255] true
null false
[0 255] true
null false`,
	}, sqlScript{"pages", mayAll, `
		const store = kv2.Store.open('default');
		for (let n = 1000; n < 3500; n++) store.set('k' + n, []);
		print(store.getKeys().length, store.getKeys().at(-1));
		const [stream, end] = await (await kv3.Store.open('default')).getKeys(), keys = [];
		for await (const key of stream) keys.push(key);
		print(keys.length, keys[1000], await end.read());`, `
2500 k3499
2500 k2000 ok`,
	}, sqlScript{"batches", mayAll, `
		kv2.Store.open('default').set('a', Uint8Array.of(1));
		print(batch.getMany(buckets.open('default'), ['a', 'b']));`, "[[a [1]] [b null]]",
	}, sqlScript{"refusals", "kv=kv:write,kv:bucket:shared", `
		for (const label of ['shared', 'other', 'no name']) await attempt(() => !!kv2.Store.open(label));
		const store = await kv3.Store.open('shared');
		await attempt(() => store.get('k'));
		await attempt(() => store.set('k', new Uint8Array((1 << 20) + 1)));
		print(await (await store.getKeys())[1].read());`, `
true
access-denied
no-such-store
access-denied
other(the value has 1048577 bytes; the limit is 1048576)
err(access-denied)`,
	}, sqlScript{"absent", "", `
		await attempt(() => kv2.Store.open('default'));
		await attempt(() => mqtt2.Connection.open('mqtt://localhost', '', '', 1n));
		await attempt(() => mqtt3.Connection.open('mqtt://localhost', '', '', 1n));
		await attempt(() => llm.generateEmbeddings('model', ['text']));`, `
access-denied
other(wasmatrix does not provide Spin's interface for MQTT; use a client library over wasi:sockets)
other(wasmatrix does not provide Spin's interface for MQTT; use a client library over wasi:sockets)
runtime-error(wasmatrix does not run language models; send HTTP requests to a server that does)`,
	})
}

func TestComponentsOfASpinAppHaveItsVariablesAndLabels(t *testing.T) {
	e, services := newEngine(t), withSQL(sqltest.Open(t))
	m := compile(t, e, guest.AsyncQuickJS(t, "testdata/sql/spin/eval"))
	const code = `
		for (const name of ['color', 'size', 'Color']) await attempt(() => variables2.get(name));
		await attempt(() => variables3.get('color'));
		await attempt(() => !!kv2.Store.open('carts'));
		for (const label of ['orders', 'sql/shop.orders']) await attempt(() => !!sqlite3.Connection.open(label));`
	const invalid = `invalid-name(invalid variable "Color"; want a lower-case letter, and then such letters, digits or _)`
	for want, s := range map[string]Spec{
		`red|undefined(there is no variable "size"; add it to the component's variables in spin.toml)|` + invalid +
			"|red|true|true|no-such-database|": {App: shop{"color": "red"}, Env: map[string]string{"size": "7"}},
		`blue|undefined(there is no variable "size"; set it with --env or --secret)|` + invalid +
			"|blue|access-denied|access-denied|true|": {Env: map[string]string{"COLOR": "blue"}},
	} {
		s.MemoryLimit = 256 * mib
		s.Session = services.session(t, "shop.api", "kv=kv:read,kv:bucket:shop.carts", "sql=sql:read,sql:database:shop.orders")
		if exit, out := run(t, e, m, s, code); strings.ReplaceAll(out, "\n", "|") != want {
			t.Errorf("%+v\n%s\nwant %s", exit, out, want)
		}
	}
}
