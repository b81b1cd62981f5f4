test('the flag v knows Unicode', () => {
  assert.deepEqual('aü😀1'.match(/\p{L}+|./gv), ['aü', '😀', '1']);
  assert.ok(new RegExp('^[\\u{1F600}-😎]$', 'v').test('😃'));
  assert.ok(/^\P{Lu}$/v.test('a') && !/^\P{Lu}$/iv.test('a'));
  assert.deepEqual('😀a'.split(/(?:)/v), ['😀', 'a']);
  assert.equal('😀a'.replace(/(?:)/gv, '-'), '-😀-a-');
  assert.equal([...'😀'.matchAll(/(?:)/gv)].length, 2);
});

test('the flag v combines sets', () => {
  for (const [pattern, wanted] of [
    [/[\w--\d]/gv, 'abeZ_'],
    [/[\p{L}&&\p{ASCII}&&[^Z]]/gv, 'abe'],
    [/[[a-z]--[aeiou]]/giv, 'bZ'],
    [/[^[a-z]\d\&\-^]/gv, 'Z_ü'],
    [/(?<=[\w--b--\d])./gv, 'bZ_1'],
  ]) {
    assert.equal('abeZ_1ü&-^'.match(pattern).join(''), wanted);
  }
  assert.ok(!/^[[a-z][a-c]]+$/v.test(`${'a'.repeat(100)}!`), 'sets that overlap must not backtrack');
});

test('a pattern with the flag v keeps its source, and can be copied', () => {
  const pattern = /[\w--\d]/v;
  assert.deepEqual([pattern.source, pattern.unicodeSets], ['[\\w--\\d]', true]);
  for (const copy of [new RegExp(pattern), new RegExp(pattern.source, pattern.flags), structuredClone(pattern)]) {
    assert.equal(copy.exec('1a')[0], 'a');
  }
});

test('what the flag v forbids is an error', () => {
  for (const source of ['[a', '[(]', '[a-]', '[a&&b--c]', '[a-c--b]', '[ab--c]', '[a!!]', '\\', '\\p{Nothing}']) {
    assert.throws(() => new RegExp(source, 'v'), SyntaxError);
  }
  for (const flags of ['vv', 'vx', 'v'.repeat(100)]) assert.throws(() => new RegExp('a', flags), SyntaxError);
});

test('only patterns that always begin with ^ stay at the start', () => {
  for (const pattern of [/^a|b/, /b|^a/, /(^a)?b/, /(?:^a)*b/, /(?:^|\n)b/, /^b/m, /(?!^)b/]) {
    assert.ok(pattern.test('x\nb'), `${pattern}`);
  }
  assert.deepEqual('abab'.match(/^a|(^b)/g), ['a']);
  assert.deepEqual('aba'.split(/^a/), ['', 'ba']);
});

test('RegExp has the parts of the last successful match', () => {
  assert.ok(/(y+)(x)?-(M+)/.test('<yyyy-MM>') && !/(z)/.test('a'));
  assert.deepEqual([RegExp.$1, RegExp.$2, RegExp.$9, RegExp.lastParen, RegExp['$&']], ['yyyy', '', '', 'MM', 'yyyy-MM']);
  assert.deepEqual([RegExp.leftContext, RegExp.rightContext, RegExp.input], ['<', '>', '<yyyy-MM>']);
  for (const method of ['match', 'search', 'replace']) {
    `-${method}-`[method](/(\w+)/g, 'x');
    assert.equal(RegExp.$1, method);
  }
  assert.equal('ab'.replace(/(b)/, () => RegExp.$1.toUpperCase()), 'aB');
});

test('neither the library nor a change of the result affects the last match', async () => {
  const pattern = /(\w)(\d)/g;
  pattern.lastIndex = 2;
  pattern.exec('a1 b2 c3').shift();
  new Blob([], { type: 'text/plain' });
  new Headers({ name: ' value ' });
  new Request('http://a.test/', { method: 'REPORT' });
  const route = new URLPattern('http://a.test/:id');
  assert.ok(route.test('http://a.test/1') && route.exec('http://a.test/1'));
  await new Response('', { headers: { 'Content-Type': 'text/plain; charset=utf-8' } }).blob();
  assert.deepEqual([RegExp.$1, RegExp.$2, RegExp.lastMatch, pattern.lastIndex], ['b', '2', 'b2', 5]);
});
