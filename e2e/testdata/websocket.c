// A component that does the same as websocket.rs, except that it sends texts back itself.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FROM(name) __attribute__((import_module("wasmatrix:websocket/server@0.1.0"), import_name(name)))
#define TEXT(s) s, sizeof s - 1

FROM("accept") void accept_client(const void *, size_t, void *);
FROM("subscribe") void subscribe(const char *, size_t, void *);
FROM("receive") void receive(int, uint32_t, void *);
FROM("send-text") void send_text(const char *, size_t, void *);
FROM("send-binary") void send_binary(const char *, size_t, void *);
FROM("close") void close_with(int, const char *, size_t, void *);

__attribute__((export_name("cabi_realloc"))) void *cabi_realloc(void *old, size_t old_size, size_t align, size_t size) {
  return realloc(old, size);
}

typedef struct {
  char *at;
  size_t length;
} bytes;

enum { TEXT_EVENT, BINARY, MESSAGE, TIMEOUT, CLOSED };

static struct {
  uint8_t failed;
  bytes error;
} result;

static struct {
  uint8_t failed;
  _Alignas(4) uint8_t kind;
  union {
    bytes data;
    struct {
      bytes subject, data;
    } message;
    struct {
      uint16_t code;
      bytes reason;
    } closed;
  };
} event;

static void check(void) {
  if (result.failed) {
    printf("failed: %.*s\n", (int)result.error.length, result.error.at);
    abort();
  }
}

static int is(const char *text, size_t length) { return event.data.length == length && !memcmp(event.data.at, text, length); }

__attribute__((export_name("wasi:http/incoming-handler@0.2.12#handle"))) void handle(int request, int out) {
  setvbuf(stdout, NULL, _IONBF, 0);
  subscribe(TEXT("chat"), &result);
  check();
  bytes header[] = {{TEXT("Set-Cookie")}, {TEXT("language=c")}};
  accept_client(header, 1, &result);
  check();
  for (int waits = 0;; check()) {
    receive(waits, 10, &event);
    waits = 0;
    if (event.failed) {
      abort();
    } else if (event.kind == TEXT_EVENT && is(TEXT("wait"))) {
      waits = 1;
    } else if (event.kind == TEXT_EVENT && is(TEXT("close"))) {
      close_with(4001, TEXT("as ordered"), &result);
      return;
    } else if (event.kind == TEXT_EVENT) {
      send_text(event.data.at, event.data.length, &result);
    } else if (event.kind == BINARY) {
      send_binary(event.data.at, event.data.length, &result);
    } else if (event.kind == MESSAGE) {
      send_text(event.message.data.at, event.message.data.length, &result);
    } else if (event.kind == TIMEOUT) {
      send_text(TEXT("timeout"), &result);
    } else {
      printf("closed with %d %.*s\n", event.closed.code, (int)event.closed.reason.length, event.closed.reason.at);
      return;
    }
  }
}

int main(void) { return 0; } // for the linker
