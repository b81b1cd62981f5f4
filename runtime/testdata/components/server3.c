// An HTTP server on wasi:sockets 0.3. It answers one request on each connection, and keeps those
// open that ask for a WebSocket.
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define TYPES(name) __attribute__((import_module("wasi:sockets/types@0.3.0"), import_name(name)))
#define TEXT(s) s, sizeof s - 1

TYPES("[static]tcp-socket.create") void create(int, char *);
TYPES("[resource-drop]tcp-socket") void drop_socket(int);
TYPES("[method]tcp-socket.bind") void bind_socket(int, int, int, int, int, int, int, int, int, int, int, int, int, char *);
TYPES("[method]tcp-socket.listen") void listen_socket(int, char *);
TYPES("[stream-read-0][method]tcp-socket.listen") int accept_next(int, int *, size_t);
TYPES("[method]tcp-socket.receive") void receive(int, int *);
TYPES("[stream-read-0][method]tcp-socket.receive") int stream_read(int, char *, size_t);
TYPES("[stream-drop-readable-0][method]tcp-socket.receive") void stop_reading(int);
TYPES("[method]tcp-socket.send") int send_stream(int, int);
TYPES("[stream-new-0][method]tcp-socket.send") int64_t stream_new(void);
TYPES("[stream-write-0][method]tcp-socket.send") int stream_write(int, const char *, size_t);
TYPES("[stream-drop-writable-0][method]tcp-socket.send") void stop_writing(int);

__attribute__((export_name("cabi_realloc"))) void *cabi_realloc(void *old, size_t old_size, size_t align, size_t size) {
  return realloc(old, size);
}

static void write_all(int stream, const char *bytes, size_t size) {
  for (int status = 0; size > 0 && (status & 15) == 0; bytes += status >> 4, size -= status >> 4) {
    status = stream_write(stream, bytes, size); // the number of bytes, and 4 bits that are 0 until the end
  }
}

static void serve(int socket) {
  static char body[100000];
  char request[1024] = {0};
  int input[2];
  receive(socket, input);
  stream_read(input[0], request, sizeof request - 1);
  int64_t ends = stream_new();
  send_stream(socket, (int)ends);
  if (strstr(request, "/socket")) {
    write_all(ends >> 32, TEXT("HTTP/1.1 101 Switching Protocols\r\n\r\n"));
    return write_all(ends >> 32, body, 3000); // the host must not keep a large buffer for that
  }
  write_all(ends >> 32, TEXT("HTTP/1.1 200 OK\r\n\r\n"));
  write_all(ends >> 32, memset(body, '3', sizeof body), sizeof body);
  stop_writing(ends >> 32);
  stop_reading(input[0]);
  drop_socket(socket);
}

__attribute__((export_name("wasi:cli/run@0.3.0#run"))) int run(void) {
  _Alignas(8) char result[32];
  create(0, result);
  int listener = *(int *)(result + 4);
  bind_socket(listener, 0, 3000, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, result);
  if (result[0]) return 1;
  listen_socket(listener, result);
  for (int socket; accept_next(*(int *)(result + 4), &socket, 1) >> 4;) serve(socket);
  return 1;
}

int main(void) { return 1; }
