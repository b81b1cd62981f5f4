// What wasmatrix offers besides the Web APIs. The names are those of Cloudflare Workers.

/** The default export of an app. */
interface ExportedHandler<Env = unknown, Job = unknown> {
  fetch?(request: Request, env: Env, ctx: ExecutionContext): Response | Promise<Response>;
  scheduled?(run: ScheduledController, env: Env, ctx: ExecutionContext): void | Promise<void>;
  queue?(batch: MessageBatch<Job>, env: Env, ctx: ExecutionContext): void | Promise<void>;
}

interface ExecutionContext {
  /** Keeps the guest running after the handler has returned, until the promise settles. */
  waitUntil(promise: Promise<unknown>): void;
}

interface ScheduledController {
  readonly cron: string;
  /** When the run was due, in milliseconds since 1970. */
  readonly scheduledTime: number;
}

// SQL

interface D1Database {
  prepare(sql: string): D1PreparedStatement;
  /** Runs the statements in one transaction. */
  batch<Row = Record<string, unknown>>(statements: D1PreparedStatement[]): Promise<D1Result<Row>[]>;
  exec(sql: string): Promise<{ count: number; duration: number }>;
}

interface D1PreparedStatement {
  /** Returns the statement with a value for each "?". */
  bind(...values: (string | number | boolean | null | ArrayBuffer | ArrayBufferView)[]): D1PreparedStatement;
  first<Row = Record<string, unknown>>(): Promise<Row | null>;
  first<Value = unknown>(column: string): Promise<Value | null>;
  all<Row = Record<string, unknown>>(): Promise<D1Result<Row>>;
  run<Row = Record<string, unknown>>(): Promise<D1Result<Row>>;
  raw<Row = unknown[]>(options?: { columnNames?: boolean }): Promise<Row[]>;
}

interface D1Result<Row = unknown> {
  results: Row[];
  meta: { changes: number; last_row_id: number; duration: number };
}

// Keys

interface KVNamespace {
  get(key: string, type?: 'text'): Promise<string | null>;
  get<Value = unknown>(key: string, type: 'json'): Promise<Value | null>;
  get(key: string, type: 'arrayBuffer'): Promise<ArrayBuffer | null>;
  get(key: string, type: 'stream'): Promise<ReadableStream | null>;
  getWithMetadata<Metadata = unknown>(key: string): Promise<{ value: string | null; metadata: Metadata | null }>;
  /** The times are in seconds. */
  put(
    key: string,
    value: string | BufferSource | ReadableStream,
    options?: { expiration?: number; expirationTtl?: number; metadata?: unknown },
  ): Promise<void>;
  delete(key: string): Promise<void>;
  list<Metadata = unknown>(options?: { prefix?: string; limit?: number; cursor?: string }): Promise<KVList<Metadata>>;
}

interface KVList<Metadata> {
  keys: { name: string; expiration?: number; metadata?: Metadata }[];
  list_complete: boolean;
  cursor?: string;
}

// Blobs

interface R2Bucket {
  head(key: string): Promise<R2Object | null>;
  get(key: string, options?: { range?: Headers | { offset?: number; length?: number } }): Promise<R2ObjectBody | null>;
  put(
    key: string,
    value: string | BufferSource | Blob | ReadableStream | null,
    options?: { httpMetadata?: Headers | R2HTTPMetadata; customMetadata?: Record<string, string> },
  ): Promise<R2Object>;
  delete(keys: string | string[]): Promise<void>;
  list(options?: { prefix?: string; delimiter?: string; limit?: number; cursor?: string }): Promise<R2Objects>;
}

interface R2HTTPMetadata {
  contentType?: string;
  contentDisposition?: string;
  cacheControl?: string;
}

interface R2Object {
  readonly key: string;
  readonly size: number;
  readonly etag: string;
  readonly httpEtag: string;
  readonly uploaded: Date;
  readonly httpMetadata?: R2HTTPMetadata;
  readonly customMetadata?: Record<string, string>;
  writeHttpMetadata(headers: Headers): void;
}

interface R2ObjectBody extends R2Object, Pick<Response, 'arrayBuffer' | 'blob' | 'json' | 'text'> {
  readonly body: ReadableStream;
}

interface R2Objects {
  objects: R2Object[];
  delimitedPrefixes: string[];
  truncated: boolean;
  cursor?: string;
}

// Queues

interface Queue<Job = unknown> {
  send(body: Job, options?: QueueSendOptions): Promise<void>;
  sendBatch(messages: Iterable<{ body: Job; delaySeconds?: number }>, options?: QueueSendOptions): Promise<void>;
}

interface QueueSendOptions {
  /** The name of a queue of the app. */
  queue?: string;
  delaySeconds?: number;
}

interface MessageBatch<Job = unknown> {
  readonly queue: string;
  readonly messages: readonly Message<Job>[];
  ackAll(): void;
  retryAll(): void;
}

interface Message<Job = unknown> {
  readonly id: string;
  readonly timestamp: Date;
  readonly attempts: number;
  readonly body: Job;
  ack(): void;
  retry(): void;
}

// WebSockets

/** Return the first socket in a response with the status 101, and accept the second one. */
declare const WebSocketPair: new () => { 0: WebSocket; 1: WebSocket };

interface WebSocket {
  accept(): void;
}

interface ResponseInit {
  webSocket?: WebSocket;
}

// Imported files

declare module '*.txt' {
  const text: string;
  export default text;
}

declare module '*.html' {
  const text: string;
  export default text;
}

declare module '*.sql' {
  const text: string;
  export default text;
}

declare module '*.bin' {
  const bytes: ArrayBuffer;
  export default bytes;
}
