// The exports that don't work, by module. A module's own export wins over these lists.

type Names = Record<string, string | undefined>;

const assert = 'Assert CallTracker partialDeepStrictEqual';
const dns = 'lookupService resolveAny resolveCaa resolveNaptr resolvePtr resolveSoa resolveTlsa';

/** These functions throw an error with their name. */
export const throwing: Names = {
  assert,
  'assert/strict': assert,
  async_hooks: 'createHook executionAsyncId executionAsyncResource triggerAsyncId',
  buffer: 'resolveObjectURL',
  console: 'context',
  dns,
  'dns/promises': dns,
  domain: 'createDomain',
  events: 'EventEmitterAsyncResource',
  'fs/promises': 'lchmod',
  http2: 'getDefaultSettings getPackedSettings getUnpackedSettings performServerHandshake',
  inspector: 'waitForDebugger',
  module: 'runMain',
  os: 'setPriority',
  path: 'matchesGlob',
  'path/win32': 'matchesGlob',
  perf_hooks: 'PerformanceResourceTiming',
  process: 'assert setUncaughtExceptionCaptureCallback',
  readline: 'clearScreenDown',
  'readline/promises': 'Readline',
  repl: 'REPLServer Recoverable isValidSyntax start writer',
  tls: 'convertALPNProtocols createSecurePair getCiphers',
  trace_events: 'createTracing',
  util: 'diff setTraceSigInt transferableAbortController transferableAbortSignal',
  v8: `DefaultDeserializer DefaultSerializer Deserializer Serializer cachedDataVersionTag getCppHeapStatistics
    getHeapCodeStatistics getHeapSnapshot isStringOneByteRepresentation queryObjects setFlagsFromString
    setHeapSnapshotNearHeapLimit stopCoverage takeCoverage`,
  vm: 'measureMemory',
  wasi: 'WASI',
  worker_threads: 'BroadcastChannel moveMessagePortToContext postMessageToThread',
};

/**
 * These can be imported, but are undefined. Node.js lacks most of them on some platforms or in some
 * versions, so packages test for them and can do without. The others are data that we don't have.
 */
export const unset: Names = {
  constants: 'OPENSSL_VERSION_NUMBER defaultCoreCipherList',
  crypto: 'Cipher Decipher',
  fs: 'lchmod lchmodSync',
  inspector: 'Network NetworkResources console',
  module: 'findPackageJSON stripTypeScriptTypes',
  process: 'execve finalization getActiveResourcesInfo initgroups report setegid seteuid setgid setgroups setuid',
  timers: 'active enroll unenroll',
  tls: 'getCACertificates setDefaultCACertificates',
  util: 'getCallSite getCallSites getSystemErrorMap getSystemErrorMessage',
  v8: 'GCProfiler promiseHooks',
};
