package js_test

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/quickjs"
)

func TestEngineKeepsAndFreesTheRightValues(t *testing.T) {
	jstest.Suite(t, "testdata/engine.js", jstest.App{Spec: runtime.Spec{MemoryLimit: 32 << 20}})
}

// docs/reference/javascript.md lists these differences.
func TestCurrentEngineLacksTheFaultsOfTheOlderOne(t *testing.T) {
	for _, c := range []struct{ body, current, older string }{
		{`let state = 'open';
			async function* rows() { try { yield } finally { await scheduler.wait(1); state = 'closed' } }
			for await (const _ of rows()) break;
			return state`, "closed", "open"},
		{`let state = 'open';
			async function* rows() { try { yield } finally { await scheduler.wait(1); state = 'closed'; throw 'other' } }
			try { for await (const _ of rows()) throw 'first' } catch (error) { return state + ' after ' + error }`,
			"closed after first", "open after first"},
		{`let state = 'failed';
			const iterator = { next: () => Promise.reject(), return: async () => Object((state = 'canceled')) };
			try { for await (const _ of { [Symbol.asyncIterator]: () => iterator }); } catch { return state }`, "failed", "canceled"},
		{`let state = 'open';
			function* jobs() { try { yield Promise.reject() } finally { state = 'closed' } }
			try { for await (const _ of jobs()); } catch { return state }`, "closed", "closed"},
		{`let state = 'complete';
			const iterator = { next: async () => ({ done: true }), return: async () => Object((state = 'canceled')) };
			for await (const _ of { [Symbol.asyncIterator]: () => iterator });
			return state`, "complete", "canceled"},
		{`return ['a', 'b', 'P', 'c'].sort((x) => (x === 'P' ? -1 : 1)).join('')`, "Pabc", "Pcba"},
		{`const all = [...Array(999).keys()];
			return all.toSorted((a, b) => (a % 7 > b % 7 ? 1 : -1)).join() === all.reverse().sort((a, b) => a % 7 - b % 7).join()`,
			"true", "false"},
		{`return ['0000-00-00 00:00:00', '2024-00-10', '2024-02-32 10:00'].every((text) => isNaN(new Date(text)))`, "true", "false"},
		{`const texts = Array(100).fill('');
			const fill = () => { for (let last = {}; ; ) last = last.next = { last, text: 'a'.repeat(3000) } };
			try { fill() } catch { try { for (let n = 0; n < 100; n++) texts[n] = 'b'.repeat(3000) } catch {} }
			return texts[99] ? 'room' : 'full'`, "room", "full"},
		{`return /a/v.flags`, "v", "uv"},
		{`return ['X-a', 'a::b', 'a&&b', 'a/b'].every((text) => RegExp(text, 'v').test(text))`, "true", "true"},
		{`return ['[a::b]', '[(]', ']'].filter((text) => { try { return RegExp(text, 'v') } catch {} }).length`, "0", "0"},
		{`return RegExp('^\\p{RGI_Emoji}$', 'v').test('👍🏽')`, "true", "lacks sets of strings"},
		{`return RegExp('^[\\q{ab}]$', 'v').test('ab')`, "true", "lacks sets of strings"},
	} {
		app := scheduled("async function f() {"+c.body+"}", "console.log(await f().catch((e) => /lacks sets of strings/.exec(e)[0]))")
		_, output := run(t.Context(), jstest.Start(t, app))
		want := c.current
		if quickjs.Used == quickjs.Older {
			want = c.older
		}
		if output != want+"\n" {
			t.Errorf("%s\ngives %q, want %q", c.body, output, want)
		}
	}
}
