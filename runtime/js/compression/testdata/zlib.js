import { once } from 'node:events';
import { buffer } from 'node:stream/consumers';
import zlib from 'node:zlib';

const long = Buffer.from(Array.from({ length: 60_000 }, (_, n) => n * n).join());

test('each format of node:zlib gives its input back, and notices a missing end', async () => {
  for (const [pack, unpack] of [['gzip', 'Unzip'], ['deflate', 'Unzip'], ['deflateRaw', 'InflateRaw'], ['brotliCompress', 'BrotliDecompress']]) {
    const packed = zlib[`${pack}Sync`](long);
    assert.ok(packed.length < long.length / 2 && long.equals(await buffer(new zlib[unpack]().end(packed))), pack);
    await assert.rejects(buffer(new zlib[unpack]().end(packed.subarray(0, -2))), /unexpected end of file/);
  }
  assert.equal(`${zlib.brotliDecompressSync(Buffer.from('8b0080686903', 'hex'))}`, 'hi');
});

test('members of gzip follow each other, and other bytes end them', () => {
  assert.equal(`${zlib.gunzipSync(Buffer.concat([zlib.gzipSync('a'), zlib.gzipSync('b'), Buffer.alloc(200_000)]))}`, 'ab');
});

test('a flush lets the reader see what was written', async () => {
  for (const [packer, unpacker] of [[zlib.createGzip(), zlib.createGunzip()], [zlib.createBrotliCompress(), zlib.createBrotliDecompress()]]) {
    packer.write('event');
    packer.flush();
    assert.equal(`${await once(packer.pipe(unpacker), 'data')}`, 'event');
  }
});

test('a bomb waits for its reader, or ends at the limit', async () => {
  const bomb = zlib.gzipSync(Buffer.alloc(20 << 20));
  assert.throws(() => zlib.gunzipSync(bomb, { maxOutputLength: 1000 }), RangeError);
  const stream = zlib.createGunzip().end(bomb);
  for (let n = 0; n < 100; n++) await scheduler.wait(0);
  assert.ok(stream.readableLength > 0 && stream.readableLength <= 128 << 10);
});
