// The file "old" is large enough for blobs.
module.exports = (name) => Buffer.alloc(name === 'old' ? 3 << 20 : 100, `${name},`);
