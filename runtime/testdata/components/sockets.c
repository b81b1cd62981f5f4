// Talks to an echo server on localhost:$PORT, first with WASI 0.2 and then with WASI 0.3.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FROM(module, name) __attribute__((import_module(module), import_name(name)))
#define LOOKUP "wasi:sockets/ip-name-lookup@0.2.12"
#define TCP "wasi:sockets/tcp@0.2.12"
#define STREAMS "wasi:io/streams@0.2.12"
#define TYPES3 "wasi:sockets/types@0.3.0"
#define TEXT(s) s, sizeof s - 1

// An ip-socket-address takes as many arguments as one for IPv6 needs.
#define ADDRESS int, int, int, int, int, int, int, int, int, int, int, int
#define LOCALHOST 0, atoi(getenv("PORT")), 127, 0, 0, 1, 0, 0, 0, 0, 0, 0

FROM("wasi:sockets/instance-network@0.2.12", "instance-network") int instance_network(void);
FROM(LOOKUP, "resolve-addresses") void resolve(int, const char *, size_t, char *);
FROM(LOOKUP, "[method]resolve-address-stream.subscribe") int resolve_subscribe(int);
FROM(LOOKUP, "[method]resolve-address-stream.resolve-next-address") void resolve_next(int, char *);
FROM("wasi:sockets/tcp-create-socket@0.2.12", "create-tcp-socket") void create(int, char *);
FROM(TCP, "[method]tcp-socket.start-connect") void start_connect(int, int, ADDRESS, char *);
FROM(TCP, "[method]tcp-socket.subscribe") int socket_subscribe(int);
FROM(TCP, "[method]tcp-socket.finish-connect") void finish_connect(int, char *);
FROM(TCP, "[method]tcp-socket.shutdown") void shut_down(int, int, char *);
FROM("wasi:io/poll@0.2.12", "[method]pollable.block") void block(int);
FROM(STREAMS, "[method]output-stream.blocking-write-and-flush") void output_write(int, const char *, size_t, char *);
FROM(STREAMS, "[method]input-stream.blocking-read") void input_read(int, int64_t, char *);

FROM("wasi:sockets/ip-name-lookup@0.3.0", "resolve-addresses") void resolve3(const char *, size_t, char *);
FROM(TYPES3, "[static]tcp-socket.create") void create3(int, char *);
FROM(TYPES3, "[method]tcp-socket.connect") void connect3(int, ADDRESS, char *);
FROM(TYPES3, "[method]tcp-socket.send") int send3(int, int);
FROM(TYPES3, "[stream-new-0][method]tcp-socket.send") int64_t stream_new(void);
FROM(TYPES3, "[stream-write-0][method]tcp-socket.send") int stream_write(int, const char *, size_t);
FROM(TYPES3, "[stream-drop-writable-0][method]tcp-socket.send") void stream_end(int);
FROM(TYPES3, "[future-read-1][method]tcp-socket.send") int sent_read(int, char *);
FROM(TYPES3, "[method]tcp-socket.receive") void receive3(int, char *);
FROM(TYPES3, "[stream-read-0][method]tcp-socket.receive") int stream_read(int, char *, size_t);
FROM(TYPES3, "[future-read-1][method]tcp-socket.receive") int received_read(int, char *);

__attribute__((export_name("cabi_realloc"))) void *cabi_realloc(void *old, size_t old_size, size_t align, size_t size) {
  return realloc(old, size);
}

static _Alignas(8) char result[64];

static int number_at(int offset) {
  int n;
  memcpy(&n, result + offset, sizeof n);
  return n;
}

// report prints whether the last call has succeeded, and returns that.
static int report(const char *what) {
  printf("%s: %s\n", what, result[0] ? "failed" : "ok");
  return !result[0];
}

static void poll_for_echo(void) {
  const int ipv4 = 0, sending = 1;
  int network = instance_network();
  resolve(network, TEXT("localhost"), result);
  if (!report("resolve")) return;
  int addresses = number_at(4);
  block(resolve_subscribe(addresses));
  resolve_next(addresses, result);
  report("address");
  create(ipv4, result);
  int socket = number_at(4);
  shut_down(socket, sending, result);
  report("early shutdown");
  start_connect(socket, network, LOCALHOST, result);
  block(socket_subscribe(socket));
  finish_connect(socket, result);
  if (!report("connect")) return;
  int input = number_at(4), output = number_at(8);
  output_write(output, TEXT("two\n"), result);
  shut_down(socket, sending, result);
  while (input_read(input, 100, result), !result[0]) {
    printf("%.*s", number_at(8), (char *)(intptr_t)number_at(4));
  }
}

static void await_echo(void) {
  const int ipv4 = 0;
  resolve3(TEXT("localhost"), result);
  if (!report("resolve")) return;
  create3(ipv4, result);
  int socket = number_at(4);
  sent_read(send3(socket, (int)stream_new()), result);
  report("early send");
  connect3(socket, LOCALHOST, result);
  if (!report("connect")) return;
  int64_t ends = stream_new();
  int sent = send3(socket, (int)ends);
  stream_write(ends >> 32, TEXT("three\n"));
  stream_end(ends >> 32);
  sent_read(sent, result);
  report("send");
  receive3(socket, result);
  int input = number_at(0), status;
  do {
    char data[100];
    status = stream_read(input, data, sizeof data); // the number of bytes, and 4 bits that are 0 until the end
    printf("%.*s", status >> 4, data);
  } while ((status & 15) == 0);
  receive3(socket, result);
  received_read(number_at(4), result);
  report("second receive");
}

__attribute__((export_name("wasi:cli/run@0.3.0#run"))) int run(void) {
  setvbuf(stdout, NULL, _IONBF, 0); // see fetch.c
  poll_for_echo();
  await_echo();
  return 0;
}

int main(void) { return 1; }
