// A component of a Spin app, with the release candidate of WASI that Spin's file server uses. The
// header Do says what it does with the header With. As a cron job, it sets the key cron.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FROM(module, name) __attribute__((import_module(module), import_name(name)))
#define RC "@0.2.0-rc-2023-10-18"
#define TYPES "wasi:http/types" RC
#define STORE "fermyon:spin/key-value@2.0.0"
#define TEXT(s) s, strlen(s)

typedef struct { const char *at; size_t length; } text;

FROM("fermyon:spin/variables@2.0.0", "get") void variable(const char *, size_t, int *);
FROM(STORE, "[static]store.open") void store_open(const char *, size_t, int *);
FROM(STORE, "[method]store.get") void store_get(int, const char *, size_t, int *);
FROM(STORE, "[method]store.set") void store_set(int, const char *, size_t, const char *, size_t, int *);
FROM(TYPES, "[constructor]fields") int fields_new(const text *, size_t);
FROM(TYPES, "[method]fields.get") void fields_get(int, const char *, size_t, int *);
FROM(TYPES, "[method]fields.set") void fields_set(int, const char *, size_t, const text *, size_t);
FROM(TYPES, "[method]fields.append") void fields_append(int, const char *, size_t, const char *, size_t);
FROM(TYPES, "[method]fields.delete") void fields_delete(int, const char *, size_t);
FROM(TYPES, "[method]incoming-request.headers") int request_headers(int);
FROM(TYPES, "[constructor]outgoing-request")
int request_new(int, int, int, int, const char *, size_t, int, int, int, int, int, const char *, size_t, int);
FROM("wasi:http/outgoing-handler" RC, "handle")
void request_send(int, int, int, int, int, int, int, int, int *);
FROM(TYPES, "[method]future-incoming-response.subscribe") int future_subscribe(int);
FROM("wasi:io/poll" RC, "poll-one") void poll_one(int);
FROM(TYPES, "[method]future-incoming-response.get") void future_get(int, int *);
FROM(TYPES, "[method]incoming-response.status") int response_status(int);
FROM(TYPES, "[constructor]outgoing-response") int response_new(int, int);
FROM(TYPES, "[method]outgoing-response.write") void response_body(int, int *);
FROM(TYPES, "[static]response-outparam.set") void respond(int, int, int, const char *, size_t);
FROM(TYPES, "[method]outgoing-body.write") void body_stream(int, int *);
FROM(TYPES, "[static]outgoing-body.finish") void body_finish(int, int, int);
FROM("wasi:io/streams" RC, "[method]output-stream.blocking-write-and-flush") void stream_write(int, const char *, size_t, int *);
FROM("wasi:io/streams" RC, "[resource-drop]output-stream") void stream_drop(int);

__attribute__((export_name("cabi_realloc"))) void *cabi_realloc(void *old, size_t old_size, size_t align, size_t size) {
  return realloc(old, size);
}

static int result[8];
static char answer[1024];

// which returns the case of a result or an option, which has only one byte.
static int which(int word) { return result[word] & 0xff; }

static const char *text_at(int word) { return strndup((char *)(intptr_t)result[word], result[word + 1]); }

static const char *header(int fields, const char *name) {
  fields_get(fields, TEXT(name), result);
  const text *values = (text *)(intptr_t)result[0];
  return result[1] ? strndup(values->at, values->length) : "";
}

static int store(void) {
  store_open(TEXT("default"), result);
  if (which(0)) abort();
  return result[1];
}

// fetch passes the fields of the request on, and returns the status or the error.
static const char *fetch(int fields, const char *host) {
  const text changed = {TEXT("changed")};
  fields_set(fields, TEXT("do"), &changed, 1);
  fields_append(fields, TEXT("host"), TEXT("forbidden"));
  fields_delete(fields, TEXT("with"));
  request_send(request_new(0, 0, 0, 1, TEXT("/asked"), 1, 0, 0, 0, 1, TEXT(host), fields), 1, 0, 0, 1, 60000, 0, 0, result);
  if (which(0)) return text_at(2);
  int future = result[1];
  poll_one(future_subscribe(future));
  future_get(future, result);
  if (which(2)) return text_at(4);
  snprintf(answer, sizeof answer, "status %d", response_status(result[3]));
  return answer;
}

static const char *act(int fields, const char *action, const char *with) {
  if (!strcmp(action, "fetch")) return fetch(fields, with);
  if (!strcmp(action, "header")) return header(fields, with);
  if (!strcmp(action, "variable")) {
    variable(TEXT(with), result);
    return which(0) ? "none" : text_at(1);
  }
  if (!strcmp(action, "set")) {
    store_set(store(), TEXT(with), TEXT("seen"), result);
    return which(0) ? "failed" : "stored";
  }
  if (!strcmp(action, "get")) {
    store_get(store(), TEXT(with), result);
    return which(0) || !which(1) ? "none" : text_at(2);
  }
  FILE *file = fopen(header(fields, "spin-path-info"), "r");
  return file ? fgets(answer, sizeof answer, file) : "none";
}

__attribute__((export_name("wasi:http/incoming-handler" RC "#handle"))) void handle(int request, int out) {
  int fields = request_headers(request);
  const char *action = header(fields, "do"), *with = header(fields, "with");
  if (!strcmp(action, "refuse")) {
    respond(out, 1, 3, TEXT(with));
    return;
  }
  const char *said = act(fields, action, with);
  const text entries[] = {{TEXT("content-type")}, {TEXT("text/plain")}};
  int response = response_new(200, fields_new(entries, 1));
  response_body(response, result);
  int body = result[1];
  respond(out, 0, response, 0, 0);
  body_stream(body, result);
  int to = result[1];
  stream_write(to, TEXT(said), result);
  stream_drop(to);
  body_finish(body, 0, 0);
}

__attribute__((export_name("handle-cron-event"))) int *run(uint64_t timestamp) {
  static int ok[4];
  store_set(store(), TEXT("cron"), TEXT("ran"), result);
  return ok;
}
