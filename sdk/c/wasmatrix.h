// wasmatrix.h lets a guest written in C use key-value stores, SQL, HTTP and messaging.
//
//  wm_kv kv = {.capability = "kv"};
//  char value[100];
//  int32_t n = wm_kv_get(kv, "greeting", value, sizeof value);
//  if (n < 0) puts(wm_error(value, sizeof value));
//
// A function that fails returns a negative status, and wm_error returns the message. Strings are
// zero-terminated. The imported functions take lengths instead and are named wasmatrix_*; see
// docs/reference/guest-abi.md. The header needs clang, but no library functions other than memcpy and strlen.
#ifndef WASMATRIX_H
#define WASMATRIX_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
  WM_OK = 0,
  WM_INVALID_REQUEST = -1,    // invalid arguments
  WM_UNKNOWN_GRANT = -2,      // this instance has no grant of this capability
  WM_PERMISSION_DENIED = -3,  // the grant doesn't allow this
  WM_UNAVAILABLE = -4,        // the provider is not available
  WM_TIMEOUT = -5,            // no answer in time; a write may have been carried out
  WM_NOT_FOUND = -6,          // the key doesn't exist
  WM_CONFLICT = -7,           // the key is at another revision, or another transaction is in the way
  WM_EXHAUSTED = -8,          // a limit was exceeded
  WM_INTERNAL = -9,           // a fault of the provider or its node
  WM_INTERRUPTED = -10,       // this instance is being stopped
};

#define WM_ANY_REVISION (-1)  // no condition
#define WM_ABSENT 0           // the key must not exist
#define WM_FOREVER (-1)       // timeout

#define WASMATRIX_IMPORT(name) __attribute__((import_module("wasmatrix"), import_name(#name))) extern

WASMATRIX_IMPORT(abi_version) int32_t wasmatrix_abi_version(void);
WASMATRIX_IMPORT(result_len) int32_t wasmatrix_result_len(void);
WASMATRIX_IMPORT(result_read) int32_t wasmatrix_result_read(void *to, uint32_t from, uint32_t len);
WASMATRIX_IMPORT(result_number) int64_t wasmatrix_result_number(void);

WASMATRIX_IMPORT(kv_get) int32_t wasmatrix_kv_get(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *key, uint32_t key_len);
WASMATRIX_IMPORT(kv_exists) int32_t wasmatrix_kv_exists(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *key, uint32_t key_len);
WASMATRIX_IMPORT(kv_set) int32_t wasmatrix_kv_set(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *key, uint32_t key_len, const void *value, uint32_t value_len, int64_t ttl_ms, int64_t if_revision);
WASMATRIX_IMPORT(kv_delete) int32_t wasmatrix_kv_delete(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *key, uint32_t key_len, int64_t if_revision);
WASMATRIX_IMPORT(kv_increment) int32_t wasmatrix_kv_increment(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *key, uint32_t key_len, int64_t by);
WASMATRIX_IMPORT(kv_list) int32_t wasmatrix_kv_list(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *prefix, uint32_t prefix_len, const char *after, uint32_t after_len, int32_t limit);

WASMATRIX_IMPORT(blob_head) int32_t wasmatrix_blob_head(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *key, uint32_t key_len);
WASMATRIX_IMPORT(blob_get) int32_t wasmatrix_blob_get(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *key, uint32_t key_len, int64_t offset, int64_t length, const char *if_match, uint32_t if_match_len);
WASMATRIX_IMPORT(blob_read) int32_t wasmatrix_blob_read(int32_t reader, void *to, uint32_t len);
WASMATRIX_IMPORT(blob_put) int32_t wasmatrix_blob_put(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *key, uint32_t key_len, const char *content_type, uint32_t content_type_len, const void *metadata, uint32_t metadata_len, const char *if_match, uint32_t if_match_len, uint32_t flags);
WASMATRIX_IMPORT(blob_write) int32_t wasmatrix_blob_write(int32_t writer, const void *data, uint32_t data_len);
WASMATRIX_IMPORT(blob_commit) int32_t wasmatrix_blob_commit(int32_t writer);
WASMATRIX_IMPORT(blob_close) int32_t wasmatrix_blob_close(int32_t handle);
WASMATRIX_IMPORT(blob_delete) int32_t wasmatrix_blob_delete(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *key, uint32_t key_len, const char *if_match, uint32_t if_match_len);
WASMATRIX_IMPORT(blob_list) int32_t wasmatrix_blob_list(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *prefix, uint32_t prefix_len, const char *after, uint32_t after_len, int32_t limit);
WASMATRIX_IMPORT(blob_reference) int32_t wasmatrix_blob_reference(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *key, uint32_t key_len);
WASMATRIX_IMPORT(blob_sign) int32_t wasmatrix_blob_sign(const char *capability, uint32_t capability_len, const char *bucket, uint32_t bucket_len, const char *key, uint32_t key_len, const char *method, uint32_t method_len, const char *route, uint32_t route_len, const char *content_type, uint32_t content_type_len, int64_t expires_ms, int64_t max_size, uint32_t flags);

WASMATRIX_IMPORT(http_open) int32_t wasmatrix_http_open(const char *capability, uint32_t capability_len, const char *method, uint32_t method_len, const char *url, uint32_t url_len, const void *header, uint32_t header_len, int64_t body_len, int64_t limit_ms);
WASMATRIX_IMPORT(http_options) int32_t wasmatrix_http_options(int32_t request, int32_t follow, int64_t connect_ms, int64_t first_byte_ms, int64_t between_bytes_ms);
WASMATRIX_IMPORT(http_write) int32_t wasmatrix_http_write(int32_t request, const void *data, uint32_t data_len);
WASMATRIX_IMPORT(http_write_trailers) int32_t wasmatrix_http_write_trailers(int32_t request, const void *trailers, uint32_t trailers_len);
WASMATRIX_IMPORT(http_send) int32_t wasmatrix_http_send(int32_t request);
WASMATRIX_IMPORT(http_read) int32_t wasmatrix_http_read(int32_t request, void *to, uint32_t len);
WASMATRIX_IMPORT(http_read_trailers) int32_t wasmatrix_http_read_trailers(int32_t request);
WASMATRIX_IMPORT(http_close) int32_t wasmatrix_http_close(int32_t request);

WASMATRIX_IMPORT(request_head) int32_t wasmatrix_request_head(void);
WASMATRIX_IMPORT(request_read) int32_t wasmatrix_request_read(void *to, uint32_t len);
WASMATRIX_IMPORT(request_trailers) int32_t wasmatrix_request_trailers(void);
WASMATRIX_IMPORT(response_begin) int32_t wasmatrix_response_begin(int32_t status, const void *header, uint32_t header_len);
WASMATRIX_IMPORT(response_write) int32_t wasmatrix_response_write(const void *data, uint32_t data_len);
WASMATRIX_IMPORT(response_trailers) int32_t wasmatrix_response_trailers(const void *trailers, uint32_t trailers_len);

WASMATRIX_IMPORT(msg_publish) int32_t wasmatrix_msg_publish(const char *capability, uint32_t capability_len, const char *subject, uint32_t subject_len, const void *data, uint32_t data_len);
WASMATRIX_IMPORT(msg_request) int32_t wasmatrix_msg_request(const char *capability, uint32_t capability_len, const char *subject, uint32_t subject_len, const void *data, uint32_t data_len, int64_t timeout_ms);
WASMATRIX_IMPORT(msg_reply) int32_t wasmatrix_msg_reply(const void *data, uint32_t data_len);
WASMATRIX_IMPORT(msg_subscribe) int32_t wasmatrix_msg_subscribe(const char *capability, uint32_t capability_len, const char *subject, uint32_t subject_len, uint32_t flags);
WASMATRIX_IMPORT(msg_unsubscribe) int32_t wasmatrix_msg_unsubscribe(uint32_t subscription);
WASMATRIX_IMPORT(msg_receive) int32_t wasmatrix_msg_receive(uint32_t subscription, int64_t timeout_ms);
WASMATRIX_IMPORT(msg_dropped) int32_t wasmatrix_msg_dropped(void);

WASMATRIX_IMPORT(tcp_connect) int32_t wasmatrix_tcp_connect(const char *capability, uint32_t capability_len, const char *address, uint32_t address_len);
WASMATRIX_IMPORT(tcp_status) int32_t wasmatrix_tcp_status(int32_t descriptor);

WASMATRIX_IMPORT(queue_send) int32_t wasmatrix_queue_send(const char *capability, uint32_t capability_len, const char *queue, uint32_t queue_len, const void *data, uint32_t data_len, const char *key, uint32_t key_len, int64_t delay_ms, int64_t connection);

WASMATRIX_IMPORT(sql_dialect) int32_t wasmatrix_sql_dialect(const char *capability, uint32_t capability_len, const char *database, uint32_t database_len);
WASMATRIX_IMPORT(sql_run) int32_t wasmatrix_sql_run(uint32_t connection, const char *capability, uint32_t capability_len, const char *database, uint32_t database_len, const char *statement, uint32_t statement_len, const void *args, uint32_t args_len, const void *names, uint32_t names_len, uint32_t flags, int64_t timeout_ms);
WASMATRIX_IMPORT(sql_error_code) int32_t wasmatrix_sql_error_code(void);
WASMATRIX_IMPORT(sql_in_transaction) int32_t wasmatrix_sql_in_transaction(uint32_t connection);
WASMATRIX_IMPORT(sql_close) int32_t wasmatrix_sql_close(uint32_t connection);

// WM_TEXT expands to a string and its length.
static inline uint32_t wm_len(const char *s) { return s ? (uint32_t)__builtin_strlen(s) : 0; }
#define WM_TEXT(s) (s), wm_len(s)

// wm_error copies the message of the last failed call into to, truncated to size, and returns to.
static inline char *wm_error(char *to, size_t size) {
  if (size == 0) return to;
  int32_t n = wasmatrix_result_read(to, 0, (uint32_t)size - 1);
  to[n < 0 ? 0 : n] = 0;
  return to;
}

// Keys and values.

// wm_kv is a bucket. If bucket is NULL, it is the instance's own, which it shares with its
// replicas.
typedef struct {
  const char *capability, *bucket;
} wm_kv;

#define WM_KV(kv) WM_TEXT((kv).capability), WM_TEXT((kv).bucket)

// wm_kv_get reads a value into to and returns its length. If that exceeds size, the value is
// truncated.
static inline int32_t wm_kv_get(wm_kv kv, const char *key, void *to, size_t size) {
  int32_t n = wasmatrix_kv_get(WM_KV(kv), WM_TEXT(key));
  if (n > 0) {
    int32_t read = wasmatrix_result_read(to, 0, (uint32_t)size);
    if (read < 0) return read;
  }
  return n;
}

// wm_revision returns the revision of the key that the last call used.
static inline int64_t wm_revision(void) { return wasmatrix_result_number(); }

// wm_kv_exists returns 1 if the key exists, otherwise 0.
static inline int32_t wm_kv_exists(wm_kv kv, const char *key) { return wasmatrix_kv_exists(WM_KV(kv), WM_TEXT(key)); }

// wm_kv_set writes a value.
static inline int32_t wm_kv_set(wm_kv kv, const char *key, const void *value, size_t size) {
  return wasmatrix_kv_set(WM_KV(kv), WM_TEXT(key), value, (uint32_t)size, 0, WM_ANY_REVISION);
}

// wm_kv_set_if writes a value if the key is at the given revision, which can be WM_ABSENT or
// WM_ANY_REVISION. The key expires after ttl_ms, or never if that is 0.
static inline int32_t wm_kv_set_if(wm_kv kv, const char *key, const void *value, size_t size, int64_t ttl_ms, int64_t revision) {
  return wasmatrix_kv_set(WM_KV(kv), WM_TEXT(key), value, (uint32_t)size, ttl_ms, revision);
}

// wm_kv_delete deletes a key and returns 1 if it existed, otherwise 0.
static inline int32_t wm_kv_delete(wm_kv kv, const char *key) {
  return wasmatrix_kv_delete(WM_KV(kv), WM_TEXT(key), WM_ANY_REVISION);
}

// wm_kv_increment atomically adds to a number and stores the sum in *sum.
static inline int32_t wm_kv_increment(wm_kv kv, const char *key, int64_t by, int64_t *sum) {
  int32_t status = wasmatrix_kv_increment(WM_KV(kv), WM_TEXT(key), by);
  if (status >= 0) *sum = wasmatrix_result_number();
  return status;
}

// wm_kv_list lists up to limit keys with a prefix that sort after the given key, and returns how
// many. Read them with wm_next. *more is set to 1 if there are more.
static inline int32_t wm_kv_list(wm_kv kv, const char *prefix, const char *after, int32_t limit, int *more) {
  int32_t n = wasmatrix_kv_list(WM_KV(kv), WM_TEXT(prefix), WM_TEXT(after), limit);
  *more = n >= 0 && wasmatrix_result_number() != 0;
  return n;
}

// wm_next reads the next item of the last call's list, truncated to size and zero-terminated. Set
// *at to 0 for the first item. It returns the length of the item, or WM_NOT_FOUND after the last.
static inline int32_t wm_next(uint32_t *at, char *to, size_t size) {
  unsigned char head[4];
  if (wasmatrix_result_read(head, *at, 4) < 4) return WM_NOT_FOUND;
  uint32_t len = head[0] | head[1] << 8 | head[2] << 16 | (uint32_t)head[3] << 24;
  if (size > 0) {
    int32_t n = wasmatrix_result_read(to, *at + 4, len < size ? len : (uint32_t)size - 1);
    if (n < 0) return n;
    to[n] = 0;
  }
  *at += 4 + len;
  return (int32_t)len;
}

// SQL.
//
//  wm_sql db = {.capability = "sql"};
//  unsigned char buffer[1024];
//  wm_args args = {.bytes = buffer, .size = sizeof buffer};
//  wm_arg_integer(&args, 7);
//  wm_rows rows;
//  wm_value v;
//  char text[100];
//  if (wm_sql_run(db, "SELECT text FROM notes WHERE id > ?", &args, &rows) < 0) puts(wm_error(text, sizeof text));
//  while (wm_sql_next(&rows, &v, text, sizeof text) >= 0) puts(text);

// wm_sql is a connection to a database. Its first statement opens it.
typedef struct {
  const char *capability, *database;  // database is NULL for the instance's own
  uint32_t number;                    // connections with the same number are the same
  int64_t timeout_ms;                 // for each statement; 0 for none
} wm_sql;

// The kinds of values. SQLite stores and returns booleans as integers, and times (RFC 3339) as text.
enum { WM_NULL, WM_INTEGER, WM_REAL, WM_TEXT_VALUE, WM_BLOB, WM_BOOLEAN, WM_TIME };

// wm_args collects the arguments of a statement in a buffer. Set bytes and size, and len to 0.
typedef struct {
  unsigned char *bytes;
  size_t size;
  uint64_t len;  // exceeds size if the arguments don't fit
} wm_args;

static inline void wm_args_add(wm_args *a, const void *data, size_t size) {
  if (size > 0 && a->len + size <= a->size) __builtin_memcpy(a->bytes + a->len, data, size);
  a->len += size;
}

// wm_arg_number adds an argument of 8 bytes, and wm_arg_bytes one that has a length.
static inline void wm_arg_number(wm_args *a, unsigned char kind, const void *number) {
  wm_args_add(a, &kind, 1);
  wm_args_add(a, number, 8);
}

static inline void wm_arg_bytes(wm_args *a, unsigned char kind, const void *data, uint32_t size) {
  wm_args_add(a, &kind, 1);
  wm_args_add(a, &size, 4);
  wm_args_add(a, data, size);
}

static inline void wm_arg_null(wm_args *a) { wm_args_add(a, "", 1); }
static inline void wm_arg_integer(wm_args *a, int64_t n) { wm_arg_number(a, WM_INTEGER, &n); }
static inline void wm_arg_real(wm_args *a, double f) { wm_arg_number(a, WM_REAL, &f); }
static inline void wm_arg_text(wm_args *a, const char *text) { wm_arg_bytes(a, WM_TEXT_VALUE, WM_TEXT(text)); }
static inline void wm_arg_blob(wm_args *a, const void *data, size_t size) { wm_arg_bytes(a, WM_BLOB, data, (uint32_t)size); }

// wm_value is a value in a row.
typedef struct {
  int kind;
  int64_t integer;  // of WM_INTEGER and WM_BOOLEAN
  double real;      // of WM_REAL
} wm_value;

// wm_rows is the result of a statement. Its rows can be read until the guest's next call.
typedef struct {
  int64_t changes, last_insert_id;
  int32_t columns;
  uint32_t names, at;  // offsets of the columns and of the next value
} wm_rows;

// wm_sql_next reads the next value, row after row. Text and bytes go into to, truncated to size and
// zero-terminated. It returns their length, 0 for other values, or WM_NOT_FOUND after the last.
static inline int32_t wm_sql_next(wm_rows *r, wm_value *v, char *to, size_t size) {
  unsigned char head[9];
  if (size > 0) to[0] = 0;
  if (r->columns == 0 || wasmatrix_result_read(head, r->at, sizeof head) < 1) return WM_NOT_FOUND;
  r->at++;
  v->kind = head[0], v->integer = 0, v->real = 0;
  if (v->kind == WM_NULL) return 0;
  if (v->kind != WM_INTEGER && v->kind != WM_BOOLEAN && v->kind != WM_REAL) return wm_next(&r->at, to, size);
  __builtin_memcpy(v->kind == WM_REAL ? (void *)&v->real : (void *)&v->integer, head + 1, 8);
  r->at += 8;
  return 0;
}

// wm_sql_run runs a statement. args and rows may be NULL. If the arguments don't fit into their
// buffer, it returns WM_EXHAUSTED without a call, so wm_error has no message for that.
static inline int32_t wm_sql_run(wm_sql db, const char *statement, const wm_args *args, wm_rows *rows) {
  if (rows) __builtin_memset(rows, 0, sizeof *rows);
  if (args && args->len > args->size) return WM_EXHAUSTED;
  int32_t n = wasmatrix_sql_run(db.number, WM_TEXT(db.capability), WM_TEXT(db.database), WM_TEXT(statement), args ? args->bytes : NULL, args ? (uint32_t)args->len : 0, NULL, 0, 0, db.timeout_ms);
  if (n < 0 || !rows) return n < 0 ? n : WM_OK;
  unsigned char head[27];  // three integers
  wasmatrix_result_read(head, 0, sizeof head);
  __builtin_memcpy(&rows->changes, head + 1, 8);
  __builtin_memcpy(&rows->last_insert_id, head + 10, 8);
  __builtin_memcpy(&rows->columns, head + 19, 4);
  rows->names = rows->at = sizeof head;
  wm_value skipped;
  for (int32_t i = 0; i < 2 * rows->columns; i++) wm_sql_next(rows, &skipped, NULL, 0);
  return WM_OK;
}

// wm_sql_column reads the name of a column, like wm_sql_next.
static inline int32_t wm_sql_column(wm_rows r, int32_t column, char *to, size_t size) {
  if (column < 0 || column >= r.columns) return WM_NOT_FOUND;
  wm_value v;
  r.at = r.names;
  for (int32_t i = 0; i < 2 * column; i++) wm_sql_next(&r, &v, NULL, 0);
  return wm_sql_next(&r, &v, to, size);
}

// wm_sql_code is like wm_error, for the database's code of a rejected statement. Call wm_error first.
static inline char *wm_sql_code(char *to, size_t size) {
  wasmatrix_sql_error_code();
  return wm_error(to, size);
}

// wm_sql_in_transaction returns 1 if the connection is in a transaction, otherwise 0.
static inline int32_t wm_sql_in_transaction(wm_sql db) { return wasmatrix_sql_in_transaction(db.number); }

// wm_sql_close closes a connection, and rolls back its transaction.
static inline int32_t wm_sql_close(wm_sql db) { return wasmatrix_sql_close(db.number); }

// Queues.

// wm_queue is a queue of jobs.
typedef struct {
  const char *capability, *name;
} wm_queue;

// wm_queue_send adds a job. Read its id with wm_error. key may be NULL. If in isn't NULL, the job is
// part of the open transaction of that connection.
static inline int32_t wm_queue_send(wm_queue q, const void *data, size_t size, const char *key, int64_t delay_ms, const wm_sql *in) {
  int32_t n = wasmatrix_queue_send(WM_TEXT(q.capability), WM_TEXT(q.name), data, (uint32_t)size, WM_TEXT(key), delay_ms, in ? (int64_t)in->number : -1);
  return n < 0 ? n : WM_OK;
}

// HTTP.

// wm_header is the header of a request or response. Initialize it with zeros.
typedef struct {
  uint32_t len;
  unsigned char bytes[4096];
} wm_header;

// wm_header_add adds a header field.
static inline int32_t wm_header_add(wm_header *h, const char *name, const char *value) {
  const char *items[2] = {name, value};
  uint32_t size = wm_len(name) + wm_len(value) + 8;
  if (size > sizeof h->bytes - h->len) return WM_EXHAUSTED;
  for (int i = 0; i < 2; i++) {
    uint32_t len = wm_len(items[i]);
    for (int n = 0; n < 4; n++) h->bytes[h->len++] = (unsigned char)(len >> 8 * n);
    __builtin_memcpy(h->bytes + h->len, items[i], len);
    h->len += len;
  }
  return WM_OK;
}

// wm_http_get requests a URL. header may be NULL. It returns the id of the request and stores the
// response status in *status. Read the body with wm_http_read and then call wm_http_close.
static inline int32_t wm_http_get(const char *capability, const char *url, const wm_header *header, int32_t *status) {
  int32_t request = wasmatrix_http_open(WM_TEXT(capability), "GET", 3, WM_TEXT(url), header ? header->bytes : NULL, header ? header->len : 0, 0, 0);
  if (request < 0) return request;
  *status = wasmatrix_http_send(request);
  if (*status >= 0) return request;
  wasmatrix_http_close(request);  // leaves the message of the failure
  return *status;
}

// wm_http_open opens a request and returns its id. body_len is -1 if the length is unknown.
// limit_ms limits the whole exchange. With 0, the response must begin within the provider's timeout
// (5 seconds by default). Continue with wm_http_write, wm_http_send, wm_http_read
// and wm_http_close.
static inline int32_t wm_http_open(const char *capability, const char *method, const char *url, const wm_header *header, int64_t body_len, int64_t limit_ms) {
  return wasmatrix_http_open(WM_TEXT(capability), WM_TEXT(method), WM_TEXT(url), header ? header->bytes : NULL, header ? header->len : 0, body_len, limit_ms);
}

// wm_http_write sends a part of the body and returns how many bytes were accepted. If these are
// fewer than size, the server doesn't want the rest.
static inline int32_t wm_http_write(int32_t request, const void *data, size_t size) { return wasmatrix_http_write(request, data, (uint32_t)size); }

// wm_http_send waits for the response and returns its status. wm_next then reads the header as
// alternating names and values.
static inline int32_t wm_http_send(int32_t request) { return wasmatrix_http_send(request); }

// wm_http_read reads a part of the response body and returns its length, 0 at the end.
static inline int32_t wm_http_read(int32_t request, void *to, size_t size) { return wasmatrix_http_read(request, to, (uint32_t)size); }

// wm_http_close closes a request.
static inline int32_t wm_http_close(int32_t request) { return wasmatrix_http_close(request); }

// Answering HTTP requests. Build with -mexec-model=reactor.

// WM_HTTP_HANDLER begins the function that answers a request. It is called once per guest, or
// more often with --http-reuse:
//
//  WM_HTTP_HANDLER {
//    wm_response_begin(200, NULL);
//    wm_response_write("hello", 5);
//  }
#define WM_HTTP_HANDLER \
  __attribute__((export_name("wasmatrix_http_handle"))) void wasmatrix_http_handle(void); \
  void wasmatrix_http_handle(void)

// wm_incoming describes the request. Long texts are truncated.
typedef struct {
  char method[16], url[4096], host[256];  // url has the path and the query
  char client[64];                        // address
  int64_t body_len;                       // -1 if it is unknown
} wm_incoming;

// wm_request_head reads the request.
static inline int32_t wm_request_head(wm_incoming *r) {
  int32_t status = wasmatrix_request_head();
  if (status < 0) return status;
  r->body_len = wasmatrix_result_number();
  uint32_t at = 0;
  wm_next(&at, r->method, sizeof r->method);
  wm_next(&at, r->url, sizeof r->url);
  wm_next(&at, r->host, sizeof r->host);
  wm_next(&at, r->client, sizeof r->client);
  return WM_OK;
}

// wm_request_header reads the first header field with a name, ignoring case, truncated to size. It
// returns the length of the value, or WM_NOT_FOUND.
static inline int32_t wm_request_header(const char *name, char *value, size_t size) {
  if (size > 0) value[0] = 0;
  int32_t len = wasmatrix_request_head();
  if (len < 0) return len;
  uint32_t at = 0;
  char found[256];
  for (int n = 0; n < 4; n++) wm_next(&at, NULL, 0);
  while ((len = wm_next(&at, found, sizeof found)) >= 0) {
    int same = (uint32_t)len == wm_len(name);
    for (int n = 0; same && n < len; n++) same = n < (int)sizeof found - 1 && (found[n] | 32) == (name[n] | 32);
    if (same) return wm_next(&at, value, size);
    wm_next(&at, NULL, 0);
  }
  return len;
}

// wm_request_read reads a part of the body and returns its length, 0 at the end.
static inline int32_t wm_request_read(void *to, size_t size) { return wasmatrix_request_read(to, (uint32_t)size); }

// wm_response_begin begins the response. header may be NULL.
static inline int32_t wm_response_begin(int32_t status, const wm_header *header) {
  return wasmatrix_response_begin(status, header ? header->bytes : NULL, header ? header->len : 0);
}

// wm_response_write sends a part of the response's body.
static inline int32_t wm_response_write(const void *data, size_t size) { return wasmatrix_response_write(data, (uint32_t)size); }

// Messages.

// wm_message is a received message. Set data and size to a buffer before wm_receive.
typedef struct {
  void *data;
  size_t size;
  size_t len;  // of the message; if it exceeds size, data is truncated
  char subject[256];
  uint32_t subscription;
  int expects_reply;
} wm_message;

// wm_publish sends a message to the subscribers of a subject.
static inline int32_t wm_publish(const char *capability, const char *subject, const void *data, size_t size) {
  return wasmatrix_msg_publish(WM_TEXT(capability), WM_TEXT(subject), data, (uint32_t)size);
}

// wm_request sends a message and waits up to timeout_ms (0 for 5 s) for one reply. It reads the
// reply into to and returns its length. If that exceeds room, the reply is truncated.
static inline int32_t wm_request(const char *capability, const char *subject, const void *data, size_t size, int64_t timeout_ms, void *to, size_t room) {
  int32_t n = wasmatrix_msg_request(WM_TEXT(capability), WM_TEXT(subject), data, (uint32_t)size, timeout_ms);
  if (n > 0) {
    int32_t read = wasmatrix_result_read(to, 0, (uint32_t)room);
    if (read < 0) return read;
  }
  return n;
}

// wm_subscribe subscribes to a subject and stores the id in *subscription. In the subject, *
// matches one token and > at the end matches one or more. Replicas share the messages.
static inline int32_t wm_subscribe(const char *capability, const char *subject, uint32_t *subscription) {
  int32_t status = wasmatrix_msg_subscribe(WM_TEXT(capability), WM_TEXT(subject), 0);
  if (status >= 0) *subscription = (uint32_t)wasmatrix_result_number();
  return status;
}

// wm_subscribe_each is like wm_subscribe, but each replica gets all messages.
static inline int32_t wm_subscribe_each(const char *capability, const char *subject, uint32_t *subscription) {
  int32_t status = wasmatrix_msg_subscribe(WM_TEXT(capability), WM_TEXT(subject), 1);
  if (status >= 0) *subscription = (uint32_t)wasmatrix_result_number();
  return status;
}

// wm_unsubscribe ends a subscription and drops its unreceived messages.
static inline int32_t wm_unsubscribe(uint32_t subscription) { return wasmatrix_msg_unsubscribe(subscription); }

// wm_receive waits for a message of one subscription, or of any if that is 0. It returns WM_TIMEOUT
// if none arrives in time.
static inline int32_t wm_receive(uint32_t subscription, int64_t timeout_ms, wm_message *m) {
  int32_t status = wasmatrix_msg_receive(subscription, timeout_ms);
  if (status < 0) return status;
  m->expects_reply = status;
  m->subscription = (uint32_t)wasmatrix_result_number();
  uint32_t at = 0;
  wm_next(&at, m->subject, sizeof m->subject);
  m->len = (size_t)wasmatrix_result_len() - at - 4;
  int32_t n = wasmatrix_result_read(m->data, at + 4, (uint32_t)m->size);
  return n < 0 ? n : WM_OK;
}

// wm_reply replies to the message received last.
static inline int32_t wm_reply(const void *data, size_t size) { return wasmatrix_msg_reply(data, (uint32_t)size); }

// wm_dropped returns how many messages were dropped because this instance received too slowly.
static inline int64_t wm_dropped(void) {
  int32_t status = wasmatrix_msg_dropped();
  return status < 0 ? status : wasmatrix_result_number();
}

#ifdef __cplusplus
}
#endif

#endif
