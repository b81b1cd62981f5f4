// Zstandard for node:zlib. HTTP clients ask servers for that format as soon as its functions exist.

import { numbered, offer } from '../compression/zlib';

offer('ZstdCompress', 'zstd', true);
offer('ZstdDecompress', 'zstd', false);

export const constants = {
  ...numbered('ZSTD_e_', 'continue flush end'),
  ...numbered('ZSTD_c_', 'compressionLevel windowLog hashLog chainLog searchLog minMatch targetLength strategy', 100),
  ...numbered('ZSTD_c_', 'contentSizeFlag checksumFlag dictIDFlag', 200),
  ...numbered('ZSTD_', 'fast dfast greedy lazy lazy2 btlazy2 btopt btultra btultra2', 1),
  ZSTD_d_windowLogMax: 100,
  ZSTD_CLEVEL_DEFAULT: 3,
};
