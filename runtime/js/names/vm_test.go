package names_test

import "testing"

func TestContextsBehaveAsInNode(t *testing.T) {
	t.Parallel()
	run(t, `import './testdata/vm.js'; import vm from 'node:vm'; import { throws } from 'node:assert';
		throws(() => vm.runInNewContext('1', {}, { timeout: 1 }), /lacks the option timeout/)`)
}

func TestContextsAreFreedUnlessTheyAreInUse(t *testing.T) {
	t.Parallel()
	run(t, `import vm from 'node:vm'; import assert from 'node:assert';
		const [kept, all] = [vm.runInNewContext('() => [a].join()', { a: 1 }), []];
		(function next() {
			all.push(new WeakRef(vm.runInNewContext('Promise.resolve().then(() => a); Array', { a: 1 })));
			if (all.length < 40) return setTimeout(next, 1);
			assert(all.filter((one) => one.deref()).length < 25 && kept() === '1');
		})()`)
}

func TestContextWithMuchDataIsFreedSoon(t *testing.T) {
	t.Parallel()
	run(t, `import vm from 'node:vm'; import assert from 'node:assert';
		const ref = new WeakRef(vm.runInNewContext('Array', { data: new ArrayBuffer(5 << 20) }));
		setTimeout(() => assert(!ref.deref()), 1)`)
}
