import assert from 'node:assert/strict';
import { once } from 'node:events';
import { buffer } from 'node:stream/consumers';
import zlib from 'node:zlib';

const fromNode = Buffer.from('28b52ffd20644500001068690100dfe4b0', 'hex');
assert.equal(zlib.zstdDecompressSync(fromNode).toString(), 'hi'.repeat(50));
assert.equal(zlib.zstdDecompressSync(zlib.zstdCompressSync('')).length, 0);

const long = Buffer.from(Array.from({ length: 40_000 }, (_, n) => n * n).join());
const packed = zlib.zstdCompressSync(long);
const likeUndici = { flush: zlib.constants.ZSTD_e_continue, finishFlush: zlib.constants.ZSTD_e_end };
assert.ok(long.equals(await buffer(zlib.createZstdDecompress(likeUndici).end(packed))));
await assert.rejects(buffer(zlib.createZstdDecompress(likeUndici).end(packed.subarray(0, -9))), /unexpected end/);

const packer = zlib.createZstdCompress();
packer.write('event');
packer.flush();
assert.equal(String(await once(packer.pipe(zlib.createZstdDecompress()), 'data')), 'event');

// This frame asks for a window of 128 MiB.
assert.throws(() => zlib.zstdDecompressSync(Buffer.from('28b52ffd008809000061', 'hex')), /window size|size exceeds/);
assert.throws(() => zlib.zstdCompressSync('a', { dictionary: long.subarray(0, 99) }), /dictionary/);
