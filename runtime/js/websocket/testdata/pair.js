const next = (socket, type) => new Promise((resolve) => socket.addEventListener(type, resolve, { once: true }));

test('the ends of a pair talk to each other', async () => {
  const [a, b] = new WebSocketPair();
  a.accept();
  const bytes = new Uint8Array([1, 2, 3]);
  a.send(bytes.subarray(1));
  bytes.fill(0);
  b.accept();
  assert.deepEqual(new Uint8Array((await next(b, 'message')).data), new Uint8Array([2, 3]));
  a.binaryType = 'blob';
  b.send(bytes);
  assert.equal((await next(a, 'message')).data.size, 3);
  a.close(3000, 'bye');
  assert.equal(a.readyState, WebSocket.CLOSING);
  const events = await Promise.all([next(a, 'close'), next(b, 'close')]);
  assert.deepEqual(events.map((e) => `${e.code} ${e.reason} ${e.target.readyState}`), ['3000 bye 3', '3000 bye 3']);
});

test('mistakes are named', () => {
  const [a] = new WebSocketPair();
  assert.throws(() => a.send('x'), /call accept\(\) before send/);
  a.accept();
  assert.throws(() => a.close(1006), 'InvalidAccessError');
  assert.throws(() => a.close(1000, 'é'.repeat(62)), 'SyntaxError');
  a.close();
  assert.throws(() => a.send('x'), /after close/);
  assert.throws(() => new WebSocket('ws://a.test/'), /without a client for WebSockets/);
  assert.throws(() => new Response(null, { webSocket: a }), /status 101/);
});
