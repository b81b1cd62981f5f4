package script

import (
	"maps"
	"slices"
	"strings"
)

// Exports returns the named exports of a built-in module, and reports whether nodes have it.
func Exports(module string) ([]string, bool) {
	names, ok := modules[module]
	return strings.Fields(names + extendedModules[module]), ok || IsExtended(module)
}

// Modules returns the names of all built-in modules.
func Modules() []string {
	return slices.Concat(slices.Sorted(maps.Keys(modules)), slices.Sorted(maps.Keys(extendedModules)))
}

// IsExtended reports whether a module is only in the larger library.
func IsExtended(module string) bool {
	_, ok := extendedModules[module]
	return ok
}

// AsyncHooks is the module for which promises must carry a context.
const AsyncHooks = "node:async_hooks"

// Only the bundler asks for these modules.
const (
	Argon2          = "wasmatrix:argon2"
	Bcrypt          = "wasmatrix:bcrypt"
	BetterSQLite    = "wasmatrix:better-sqlite3"
	Loopbacks       = "wasmatrix:exports"
	HTMLRewriter    = "wasmatrix:html"
	Lacking         = "wasmatrix:lacking"
	Objects         = "wasmatrix:objects"
	Sharp           = "wasmatrix:sharp"
	SQLite3         = "wasmatrix:sqlite3"
	WebAssembly     = "wasmatrix:wasm"
	WebSocketClient = "wasmatrix:websocket"
)

// modules has the named exports of the built-in modules. Stored scripts use them, so none may go.
var modules = map[string]string{
	"cloudflare:email": "EmailMessage",
	"cloudflare:workers": `env exports waitUntil withEnv withEnvAndExports withExports DurableObject RpcPromise RpcProperty
		RpcStub RpcTarget ServiceStub WorkerEntrypoint WorkflowEntrypoint`,
	"cloudflare:workflows": "NonRetryableError",

	// Node.js
	"node:assert":        assertExports,
	"node:assert/strict": assertExports,
	"node:async_hooks":   `AsyncLocalStorage AsyncResource`,
	"node:buffer": `Blob Buffer File INSPECT_MAX_BYTES SlowBuffer atob btoa constants isAscii isUtf8 kMaxLength
		kStringMaxLength`,
	"node:crypto": `Certificate Cipheriv Decipheriv DiffieHellman DiffieHellmanGroup ECDH Hash Hmac KeyObject Sign Verify
		X509Certificate argon2 argon2Sync checkPrime checkPrimeSync constants createCipheriv createDecipheriv
		createDiffieHellman createDiffieHellmanGroup createECDH createHash createHmac createPrivateKey
		createPublicKey createSecretKey createSign createVerify decapsulate diffieHellman encapsulate generateKey
		generateKeyPair generateKeyPairSync generateKeySync generatePrime generatePrimeSync getCipherInfo
		getCiphers getCurves getDiffieHellman getFips getHashes getRandomValues hash hkdf hkdfSync pbkdf2
		pbkdf2Sync privateDecrypt privateEncrypt pseudoRandomBytes publicDecrypt publicEncrypt randomBytes
		randomFill randomFillSync randomInt randomUUID scrypt scryptSync secureHeapUsed setEngine setFips sign
		subtle timingSafeEqual verify webcrypto`,
	"node:events": `EventEmitter addAbortListener captureRejectionSymbol captureRejections defaultMaxListeners
		errorMonitor getEventListeners getMaxListeners listenerCount on once setMaxListeners`,
	"node:path":       pathExports,
	"node:path/posix": pathExports,
	"node:process": `addListener arch argv argv0 cwd emit emitWarning env execArgv exit features getBuiltinModule hrtime
		listeners nextTick off on once pid platform ppid release removeAllListeners removeListener stderr
		stdout title uptime version versions`,
	"node:querystring": `decode encode escape parse stringify unescape`,
	"node:stream": `Duplex PassThrough Readable Stream Transform Writable addAbortSignal duplexPair finished
		getDefaultHighWaterMark isDisturbed isErrored isReadable isWritable pipeline promises
		setDefaultHighWaterMark`,
	"node:stream/consumers": `arrayBuffer blob buffer json text`,
	"node:stream/promises":  `finished pipeline`,
	"node:stream/web": `ByteLengthQueuingStrategy CompressionStream CountQueuingStrategy DecompressionStream
		ReadableByteStreamController ReadableStream ReadableStreamBYOBReader ReadableStreamBYOBRequest
		ReadableStreamDefaultController ReadableStreamDefaultReader TextDecoderStream TextEncoderStream
		TransformStream TransformStreamDefaultController WritableStream WritableStreamDefaultController
		WritableStreamDefaultWriter`,
	"node:string_decoder":  `StringDecoder`,
	"node:timers":          `clearImmediate clearInterval clearTimeout promises setImmediate setInterval setTimeout`,
	"node:timers/promises": `scheduler setImmediate setInterval setTimeout`,
	"node:url": `URL URLSearchParams Url domainToASCII fileURLToPath format parse pathToFileURL resolve
		urlToHttpOptions`,
	"node:util": `TextDecoder TextEncoder _extend callbackify debug debuglog deprecate format formatWithOptions
		inherits inspect isArray isDeepStrictEqual promisify stripVTControlCharacters styleText toUSVString
		types`,
	"node:util/types": `isAnyArrayBuffer isArgumentsObject isArrayBuffer isArrayBufferView isAsyncFunction isBigInt64Array
		isBigIntObject isBigUint64Array isBooleanObject isBoxedPrimitive isCryptoKey isDataView isDate
		isExternal isFloat16Array isFloat32Array isFloat64Array isGeneratorFunction isGeneratorObject
		isInt16Array isInt32Array isInt8Array isKeyObject isMap isMapIterator isModuleNamespaceObject
		isNativeError isNumberObject isPromise isProxy isRegExp isSet isSetIterator isSharedArrayBuffer
		isStringObject isSymbolObject isTypedArray isUint16Array isUint32Array isUint8Array
		isUint8ClampedArray isWeakMap isWeakSet`,
}

// extendedModules is like modules, for extended.ts.
var extendedModules = map[string]string{
	Bcrypt: "", BetterSQLite: "", Loopbacks: "", HTMLRewriter: "", Lacking: "", WebAssembly: "", WebSocketClient: "", Objects: "",
	Argon2: "", Sharp: "", SQLite3: "",

	"cloudflare:node":    "handleAsNodeRequest httpServerHandler",
	"cloudflare:sockets": "connect",
	"wasmatrix:app":      "database env job publish request signedURL subscribe",

	"node:console":             "Console assert count debug dir error group groupEnd info log table time timeEnd trace warn",
	"node:constants":           "F_OK O_APPEND O_CREAT O_EXCL O_RDONLY O_RDWR O_SYNC O_TRUNC O_WRONLY R_OK W_OK X_OK",
	"node:diagnostics_channel": "Channel channel hasSubscribers subscribe tracingChannel unsubscribe",
	"node:dns":                 dnsExports + " ADDRCONFIG ALL V4MAPPED promises",
	"node:dns/promises":        dnsExports,
	"node:fs": forms(fsExports+" close exists fchmod fchown fdatasync fstat fsync ftruncate futimes read readv write writev",
		"", "Sync") + `Dirent ReadStream Stats WriteStream constants createReadStream createWriteStream openAsBlob promises
		unwatchFile watch watchFile`,
	"node:fs/promises": fsExports + " constants watch",
	"node:http": `Agent ClientRequest IncomingMessage METHODS OutgoingMessage STATUS_CODES Server ServerResponse createServer
		get globalAgent maxHeaderSize request validateHeaderName validateHeaderValue`,
	"node:https":  "Agent Server createServer get globalAgent request",
	"node:module": "Module SourceMap builtinModules createRequire findSourceMap isBuiltin register syncBuiltinESMExports",
	"node:net":    "BlockList Server Socket connect createConnection createServer isIP isIPv4 isIPv6 setDefaultAutoSelectFamily",
	"node:os": `EOL arch availableParallelism constants cpus devNull endianness freemem homedir hostname loadavg machine
		networkInterfaces platform release tmpdir totalmem type uptime userInfo version`,
	"node:perf_hooks":        "PerformanceObserver constants createHistogram monitorEventLoopDelay performance",
	"node:punycode":          "decode encode toASCII toUnicode ucs2",
	"node:readline":          "Interface clearLine createInterface cursorTo emitKeypressEvents moveCursor",
	"node:readline/promises": "Interface createInterface",
	"node:sqlite":            "DatabaseSync StatementSync backup constants",
	"node:tls":               "SecureContext Server TLSSocket checkServerIdentity connect createSecureContext createServer",
	"node:tty":               "ReadStream WriteStream isatty",
	"node:zlib": forms("brotliCompress brotliDecompress deflate deflateRaw gunzip gzip inflate inflateRaw unzip", "", "Sync") +
		forms("BrotliCompress BrotliDecompress Deflate DeflateRaw Gunzip Gzip Inflate InflateRaw Unzip", "create", "") +
		"codes constants crc32",
}

// forms returns each name as it is, and with a prefix and a suffix.
func forms(names, prefix, suffix string) string {
	return names + " " + prefix + strings.Join(strings.Fields(names), suffix+" "+prefix) + suffix + " "
}

const (
	dnsExports = `Resolver lookup resolve resolve4 resolve6 resolveCname resolveMx resolveNs resolveSrv resolveTxt reverse
		setDefaultResultOrder setServers`
	fsExports = `access appendFile chmod chown copyFile cp glob lchown link lstat lutimes mkdir mkdtemp open opendir readFile
		readdir readlink realpath rename rm rmdir stat statfs symlink truncate unlink utimes writeFile`
	assertExports = `AssertionError deepEqual deepStrictEqual doesNotMatch doesNotReject doesNotThrow equal fail ifError
		match notDeepEqual notDeepStrictEqual notEqual notStrictEqual ok rejects strict strictEqual throws`
	pathExports = `basename delimiter dirname extname format isAbsolute join normalize parse posix relative resolve sep
		toNamespacedPath`
)
