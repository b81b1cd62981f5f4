//go:build all && !portable

package runtime

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// startLockedRedis starts a server with the password "secret", and returns its address.
func startLockedRedis(t *testing.T) string {
	t.Helper()
	return startDatabase(t, `exec redis-server --bind 127.0.0.1 --port $0 --save '' --requirepass secret`, `redis-cli -p $0 ping`)
}

//nolint:dupword // this is output
func TestComponentsUseRedis(t *testing.T) {
	addr, untrusted := startLockedRedis(t), httptest.NewTLSServer(nil)
	defer untrusted.Close()
	grant := "tcp=tcp:connect:" + addr + ",tcp:connect:" + untrusted.Listener.Addr().String()
	begin := fmt.Sprintf(`const addr = %q, untrusted = %q, url = 'redis://:secret@' + addr;
		const b = (text) => v('binary', Uint8Array.from(text, (c) => c.charCodeAt(0)));`, addr, untrusted.Listener.Addr())
	const both = `
[0 255] null 1 2
2 1 [größe]
[int64(7) binary([0 255]) nil int64(1)] [status(PONG)] []
type-error
other(ERR value is not an integer or out of range)
3`
	runScripts(t, newEngines(), sqlScript{"commands", grant, begin + `
		for (const version of [redis2, redis3]) {
			const r = await version.Connection.open(url);
			await r.set('k', Uint8Array.of(0, 255));
			await r.publish('news', Uint8Array.of(1));
			print(await r.get('k'), await r.get('none'), await r.incr('n'), await r.incr('n'));
			print(await r.sadd('s', ['a', 'größe']), await r.srem('s', ['a', 'b']), await r.smembers('s'));
			const lua = "return {7, {redis.call('GET', 'k'), false}, tonumber(ARGV[1])}";
			print(await r.execute('EVAL', [b(lua), v('int64', 0n), v('int64', 1n)]), await r.execute('PING', []),
				await r.execute('GET', [b('none')]));
			await attempt(() => r.get('s'));
			await attempt(() => r.incr('k'));
			print(await r.del(['k', 'n', 's', 'none']));
		}`, both + both,
	}, sqlScript{"addresses", grant, begin + `
		redis2.Connection.open(url + '/3').set('in3', []);
		print(redis2.Connection.open(url).get('in3'), redis2.Connection.open('redis://default:secret@' + addr + '/3').get('in3'));
		for (const wrong of [addr, url + '/x', 'redis://:wrong@' + addr, 'redis://127.0.0.1', 'rediss://' + untrusted]) {
			try {
				await redis3.Connection.open(wrong).then((r) => r.get('k'));
			} catch (e) {
				print(e.payload.tag, e.payload.val?.match(/WRONGPASS|tcp:connect:127.0.0.1:6379|unknown authority/)?.[0] ?? e);
			}
		}`, `
null []
invalid-address invalid-address
invalid-address invalid-address
other WRONGPASS
other tcp:connect:127.0.0.1:6379
other unknown authority`,
	}, sqlScript{"tasks", grant, begin + `
		const [waits, other] = [await redis3.Connection.open(url), await redis3.Connection.open(url)];
		const popped = waits.execute('BLPOP', [b('q'), v('int64', 0n)]);
		print((await Promise.all([1, 2, 3].map(() => other.incr('turns')))).sort());
		await other.execute('RPUSH', [b('q'), b('x')]);
		print(await popped);`, `
[1 2 3]
[binary([113]) binary([120])]`,
	}, sqlScript{"limits", grant, begin + `
		for (let n = 0; n < 300; n++) redis2.Connection.open(url)[Symbol.dispose](); // more than the limit of sockets
		const r = redis2.Connection.open(url);
		await attempt(() => r.set('large', new Uint8Array(33 << 20)));
		for (let n = 0; n < 5; n++) r.set('large', new Uint8Array(8 << 20));
		print(r.get('large').length, r.execute('SETRANGE', [b('large'), v('int64', 33n << 20n), b('x')]));
		await attempt(() => r.get('large'));
		await attempt(() => r.incr('n'));`, `
other(` + heldTooMuch + `)
8388608 [int64(34603009)]
other(the connection to Redis has ended: ` + heldTooMuch + `)
other(the connection to Redis has ended: ` + heldTooMuch + `)`,
	})
}

const heldTooMuch = "the guest's lists of keys, and its commands and replies of Redis, would take more than 32 MiB at once"

// onWrite is a writer that calls a function.
type onWrite func(text string)

func (f onWrite) Write(b []byte) (int, error) {
	f(string(b))
	return len(b), nil
}

func TestRevokingTheGrantEndsACommandOfRedis(t *testing.T) {
	e, addr := newEngine(t), startLockedRedis(t)
	session := newEngines().session(t, "worker", "tcp=tcp:connect:"+addr)
	var out string
	i, err := e.Instantiate(t.Context(), compile(t, e, guest.AsyncQuickJS(t, "testdata/sql/spin/eval")), Spec{
		MemoryLimit: 256 * mib, Session: session, Stdout: onWrite(func(text string) {
			out += text
			session.SetGrants(nil)
		}), Args: []string{"eval", `
			const r = await redis3.Connection.open('redis://:secret@` + addr + `');
			const popped = r.execute('BLPOP', [v('int64', 1n), v('int64', 0n)]);
			print('waiting');
			await popped;`},
	})
	if err != nil {
		t.Fatal(err)
	}
	if exit := i.Run(t.Context()); !strings.Contains(out, "the permission to connect to "+addr+" was revoked") {
		t.Errorf("%+v, output %q", exit, out)
	}
}
