// It also passes in Node.js.

const { deepStrictEqual: same, match, throws } = require('node:assert');
const { format } = require('node:util');
const vm = require('node:vm');

const box = vm.createContext(Object.assign(Object.create({ inherited: 1 }), { count: 1, replaced: 0, gone: 0 }));
const run = (code) => vm.runInContext(code, box);
same([vm.isContext(box), vm.isContext({}), vm.createContext(box) === box], [true, false, true]);
run('var count = count + inherited, declared = 3; implied = 4; let hidden = 5; delete gone; function replaced() { return declared++ + implied++ }');
same(Object.keys(box).sort(), ['count', 'declared', 'implied', 'replaced']);
box.declared = 10;
same([box.count, box.replaced(), box.declared, box.implied, run('hidden'), typeof implied], [2, 14, 11, 5, 5, 'undefined']);
Object.assign(box, { window: box, unused: 1 });
same(run('unused'), 1);
delete box.unused;
same(run('[window === this, typeof unused, typeof process, typeof setTimeout, console.log(1)].join()'), 'true,undefined,undefined,undefined,');
throws(() => run('late = 1; missing'), { name: 'ReferenceError' });
same(box.late, 1);

same([run('Object.prototype.own = 1; own'), {}.own, run('[]') instanceof Array, run('Function("return count")()')], [1, undefined, false, 2]);
same(vm.runInNewContext('/(b)/.test("ab"); RegExp.$1 + (1e3).toLocaleString("de") + Object.keys(this)'), 'b1.000');
same(vm.runInNewContext('inner("6") + 1', Object.freeze({ inner: vm.runInNewContext })), 7);
same(JSON.stringify(Buffer.from(run('new Uint8Array([1]).buffer'))), JSON.stringify(Buffer.concat([run('new Uint8Array([1])')])));
match(format(run('[new Map([[1, 2]]), /a/, { b: 1 }]'), run('new Error("c")')), /^\[ Map\(1\) { 1 => 2 }, \/a\/, { b: 1 } ] Error: c/);
process.env.TZ = 'Asia/Tokyo';
same(vm.runInNewContext('new Date(0).getHours()'), 9);

throws(() => new vm.Script('('), SyntaxError);
throws(() => vm.runInContext('1', {}), { code: 'ERR_INVALID_ARG_TYPE' });
const script = new vm.Script('var seen = (seen ?? 0) + 1; new Error().stack', { filename: 'a.js', lineOffset: 2 });
for (const stack of [script.runInThisContext(), script.runInContext(box), script.runInContext(box)]) match(stack, /a\.js:3:/);
same([globalThis.seen, box.seen, vm.compileFunction('return a + count', ['a'], { parsingContext: box })(1)], [1, 2, 3]);

const heirs = [1, 2].map((declared) => vm.createContext(Object.assign(Object.create(box), { declared })));
same([...heirs, box].map((one) => vm.runInContext('declared', one)), [1, 2, 11]);
