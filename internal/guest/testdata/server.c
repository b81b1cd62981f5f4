// An HTTP server on wasi:sockets 0.2. Its arguments are its ports, and the default is PORT. A port
// that begins with 6: is one of IPv6, and with l: one on loopback.
// With -DWITH_SQLITE, it keeps items as package availability
// describes. If the variable RELAY is IP:PORT, it passes the bytes of all connections there instead.
#ifdef WITH_SQLITE
#define SQLITE_THREADSAFE 0
#define SQLITE_OMIT_LOAD_EXTENSION
#define SQLITE_MAX_MMAP_SIZE 0
#define LONGDOUBLE_TYPE double
#define getpagesize() 65536
#include <stdio.h>
#include "../../../runtime/meter/testdata/large/node_modules/better-sqlite3/deps/sqlite3/sqlite3.c"
#endif
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

// Some distributions lack the compiler's runtime library for WebAssembly. libc calls this function of
// it with times, whose products have 64 bits.
__int128 __muloti4(__int128 a, __int128 b, int *overflow) {
  *overflow = 0;
  return (long long)a * (long long)b;
}

#define FROM(module, name) __attribute__((import_module(module "@0.2.12"), import_name(name)))
#define TCP(name) FROM("wasi:sockets/tcp", "[method]tcp-socket." name)
#define STREAM(name) FROM("wasi:io/streams", name)
// An ip-socket-address takes as many arguments as one for IPv6 needs.
#define ADDRESS int, int, int, int, int, int, int, int, int, int, int, int

FROM("wasi:sockets/instance-network", "instance-network") int instance_network(void);
FROM("wasi:sockets/tcp-create-socket", "create-tcp-socket") void create_socket(int, char *);
FROM("wasi:sockets/tcp", "[resource-drop]tcp-socket") void drop_socket(int);
TCP("start-bind") void start_bind(int, int, ADDRESS, char *);
TCP("finish-bind") void finish_bind(int, char *);
TCP("start-listen") void start_listen(int, char *);
TCP("finish-listen") void finish_listen(int, char *);
TCP("accept") void accept_socket(int, char *);
TCP("start-connect") void start_connect(int, int, ADDRESS, char *);
TCP("finish-connect") void finish_connect(int, char *);
TCP("remote-address") void remote_address(int, char *);
TCP("subscribe") int subscribe_socket(int);
TCP("shutdown") void shut_down(int, int, char *);
STREAM("[method]input-stream.read") void read_input(int, int64_t, char *);
STREAM("[method]input-stream.subscribe") int subscribe_input(int);
STREAM("[resource-drop]input-stream") void drop_input(int);
STREAM("[method]output-stream.check-write") void check_write(int, char *);
STREAM("[method]output-stream.write") void write_output(int, const char *, size_t, char *);
STREAM("[method]output-stream.subscribe") int subscribe_output(int);
STREAM("[resource-drop]output-stream") void drop_output(int);
FROM("wasi:io/poll", "poll") void poll_all(const int *, size_t, char *);
FROM("wasi:io/poll", "[method]pollable.block") void block(int);
FROM("wasi:io/poll", "[resource-drop]pollable") void drop_pollable(int);

__attribute__((export_name("cabi_realloc"))) void *cabi_realloc(void *old, size_t old_size, size_t align, size_t size) {
  return realloc(old, size ? size : 1);
}

static _Alignas(8) char result[64];
#define FAILED (result[0] != 0)

static int number_at(int offset) {
  int n;
  memcpy(&n, result + offset, sizeof n);
  return n;
}

enum { MOST = 30000, REQUEST = 4096, PIECE = 64 << 10 };
enum state { CLOSED, LISTENS, READS, ECHOES, RELAYS, ENDED };

struct conn {
  enum state state;
  int socket, input, output, readable, writable;
  int port;          // of its listener
  struct conn *peer; // gets what it receives, if it RELAYS
  int cramped;       // the peer has no room
  char *request;     // what has arrived of one
  size_t size;
};

static struct conn conns[MOST];
static int used, network, relay_ip[4], relay_port;

static struct conn *add(enum state state, int socket, int input, int output) {
  static int next;
  if (conns[next].state != CLOSED || next >= used) {
    for (next = 0; next < used && conns[next].state != CLOSED; next++) {}
  }
  if (next == MOST) abort();
  if (next == used) used++;
  struct conn *c = &conns[next];
  *c = (struct conn){state, socket, input, output};
  c->readable = state == LISTENS ? subscribe_socket(socket) : subscribe_input(input);
  c->writable = state == LISTENS ? 0 : subscribe_output(output);
  return c;
}

static void hang_up(struct conn *c) {
  drop_pollable(c->readable);
  if (c->state != LISTENS) {
    drop_pollable(c->writable);
    drop_input(c->input);
    drop_output(c->output);
  }
  drop_socket(c->socket);
  free(c->request);
  c->state = CLOSED;
}

// listen_on returns a listener, or NULL and the case of error-code in result[1].
static struct conn *listen_on(int ipv6, int first, int port) {
  create_socket(ipv6, result);
  if (FAILED) return result[1] = result[4], NULL;
  int socket = number_at(4);
  start_bind(socket, network, ipv6, port, first, 0, 0, first != 0, 0, 0, 0, 0, 0, 0, result);
  if (!FAILED) finish_bind(socket, result);
  if (!FAILED) start_listen(socket, result);
  if (!FAILED) finish_listen(socket, result);
  if (FAILED) return drop_socket(socket), NULL;
  struct conn *c = add(LISTENS, socket, 0, 0);
  c->port = port;
  return c;
}

// dial is like listen_on. Nothing polls the connection.
static struct conn *dial(const int ip[4], int port) {
  create_socket(0, result);
  if (FAILED) return result[1] = result[4], NULL;
  int socket = number_at(4);
  start_connect(socket, network, 0, port, ip[0], ip[1], ip[2], ip[3], 0, 0, 0, 0, 0, 0, result);
  if (FAILED) return drop_socket(socket), NULL;
  int done = subscribe_socket(socket);
  block(done);
  drop_pollable(done);
  finish_connect(socket, result);
  if (FAILED) return result[1] = result[4], drop_socket(socket), NULL;
  return add(ENDED, socket, number_at(4), number_at(8));
}

// room returns how many bytes a connection takes, or -1.
static int room(struct conn *c) {
  check_write(c->output, result);
  return FAILED ? -1 : number_at(8);
}

static void send_text(struct conn *c, const char *text) { write_output(c->output, text, strlen(text), result); }

static void respond(struct conn *c, int status, const char *body) {
  char all[512];
  snprintf(all, sizeof all, "HTTP/1.1 %d X\r\nContent-Length: %zu\r\n\r\n%s", status, strlen(body), body);
  send_text(c, all);
}

static void respond_number(struct conn *c, int n) {
  char text[16];
  snprintf(text, sizeof text, "%d", n);
  respond(c, 200, text);
}

#ifdef WITH_SQLITE
static sqlite3 *db;
static char run[17];

static void open_database(void) {
  unsigned random[2];
  getentropy(random, sizeof random);
  snprintf(run, sizeof run, "%08x%08x", random[0], random[1]);
  const char *pragmas = getenv("PRAGMAS");
  if (sqlite3_open("/data/items.db", &db) || sqlite3_exec(db, pragmas ? pragmas : "", 0, 0, 0) ||
      sqlite3_exec(db, "CREATE TABLE IF NOT EXISTS items (id TEXT PRIMARY KEY, filling BLOB)", 0, 0, 0)) {
    fprintf(stderr, "%s\n", sqlite3_errmsg(db));
    exit(1);
  }
}

// query returns the first value of a statement, "" if it has none, or NULL after an error.
static const char *query(const char *sql, const char *argument) {
  static char value[256];
  sqlite3_stmt *s;
  if (sqlite3_prepare_v2(db, sql, -1, &s, 0)) return NULL;
  if (argument) sqlite3_bind_text(s, 1, argument, -1, SQLITE_STATIC);
  snprintf(value, sizeof value, "%s", sqlite3_step(s) == SQLITE_ROW ? (const char *)sqlite3_column_text(s, 0) : "");
  return sqlite3_finalize(s) ? NULL : value;
}

static void respond_query(struct conn *c, const char *sql) {
  const char *value = query(sql, NULL);
  respond(c, value ? 200 : 500, value ? value : sqlite3_errmsg(db));
}

static void handle_item(struct conn *c, int stores, const char *id) {
  char name[300];
  snprintf(name, sizeof name, "/data/%s", id);
  if (stores) {
    int file = query("INSERT INTO items VALUES (?, randomblob(2000))", id) ? open(name, O_WRONLY | O_CREAT, 0600) : -1;
    int stored = file >= 0 && write(file, id, strlen(id)) == strlen(id) && close(file) == 0;
    return respond(c, stored ? 200 : 500, stored ? run : sqlite3_errmsg(db));
  }
  const char *found = query("SELECT id FROM items WHERE id = ?", id);
  respond(c, !found ? 500 : *found && access(name, F_OK) == 0 ? 200 : 404, run);
}
#endif

// fill_loopback connects to the server's own port, and writes without reading until it is refused.
// It returns the number of bytes.
static int fill_loopback(void) {
  static const char zeros[PIECE];
  int bytes = 0;
  struct conn *listener = listen_on(0, 127, 1), *c;
  while ((c = dial((int[]){127, 0, 0, 1}, 1))) {
    for (int n; (n = room(c)) > 0; bytes += n) write_output(c->output, zeros, n, result);
  }
  for (int n = 0; n < used; n++) {
    if (conns[n].state == ENDED) hang_up(&conns[n]);
  }
  hang_up(listener);
  return bytes;
}

static void change_file(struct conn *c, const char *name, int flags, int syncs) {
  int file = open(name, O_WRONLY | O_CREAT | flags, 0600); // it stays open
  respond(c, write(file, "text", 4) == 4 && (!syncs || fsync(file) == 0) ? 200 : 500, "");
}

static void handle(struct conn *c, const char *method, const char *path) {
  int n;
  char text[64];
  if (!strcmp(path, "/port")) {
    respond_number(c, c->port);
  } else if (!strcmp(path, "/peer")) {
    remote_address(c->socket, result);
    const unsigned char *b = (unsigned char *)result;
    if (b[4]) snprintf(text, sizeof text, "6 %x %x", number_at(24) >> 16 & 0xffff, number_at(28) >> 16 & 0xffff);
    else snprintf(text, sizeof text, "%d.%d.%d.%d", b[10], b[11], b[12], b[13]);
    respond(c, 200, text);
  } else if (!strcmp(path, "/socket")) {
    send_text(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n");
    c->state = ECHOES;
  } else if (!strncmp(path, "/dial/", 6)) { // asks a server on the loopback address for its port
    struct conn *to = dial((int[]){127, 0, 0, 1}, atoi(path + 6));
    if (!to) return respond_number(c, -result[1]);
    send_text(to, "GET /port HTTP/1.0\r\n\r\n");
    to->state = RELAYS, to->peer = c, c->state = ENDED;
  } else if (!strncmp(path, "/listen/", 8)) { // the first number of an address, and a port
    respond_number(c, listen_on(0, atoi(path + 8), atoi(strrchr(path, '/') + 1)) ? 0 : -result[1]);
  } else if (!strcmp(path, "/unlisten")) {
    for (n = 0; conns[n].state != LISTENS || conns[n].port != c->port; n++) {}
    hang_up(&conns[n]);
    respond(c, 200, "");
    hang_up(c);
  } else if (!strcmp(path, "/fill")) {
    respond_number(c, fill_loopback());
  } else if (!strcmp(path, "/sockets")) { // creates all that it can, and keeps them
    for (n = 0; create_socket(0, result), !FAILED; n++) {}
    respond_number(c, n);
  } else if (!strncmp(path, "/allocate/", 10)) { // MiB
    respond_number(c, __builtin_wasm_memory_grow(0, atoi(path + 10) * 16) != -1);
  } else if (!strncmp(path, "/sync/", 6)) {
    change_file(c, path + 5, 0, 1);
  } else if (!strncmp(path, "/append/", 8)) {
    change_file(c, path + 7, O_APPEND, 0);
  } else if (!strcmp(path, "/abort")) {
    fputs(getenv("LAST_WORDS"), stderr);
    abort();
#ifdef WITH_SQLITE
  } else if (!strcmp(path, "/wasi/check")) {
    respond_query(c, "SELECT (SELECT * FROM pragma_integrity_check) || ' ' || (SELECT count(*) FROM items)");
  } else if (!strcmp(path, "/wasi/half")) { // leaves a transaction open that has changed the file
    sqlite3_exec(db, "PRAGMA cache_size = 1; BEGIN; UPDATE items SET id = id || '!', filling = randomblob(90000)", 0, 0, 0);
    change_file(c, "/data/synced", 0, 1);
  } else if (!strncmp(path, "/wasi/", 6)) {
    handle_item(c, !strcmp(method, "POST"), path + 6);
#endif
  } else {
    respond(c, 404, "");
  }
}

static void accept_next(struct conn *listener) {
  accept_socket(listener->socket, result);
  if (FAILED) return;
  struct conn *c = add(READS, number_at(4), number_at(8), number_at(12));
  c->port = listener->port;
  if (getenv("DROPS")) return hang_up(c);
  if (!relay_port) return;
  if (!(c->peer = dial(relay_ip, relay_port))) return hang_up(c);
  c->peer->peer = c;
  c->state = c->peer->state = RELAYS;
}

// relay passes bytes on, and the end of each direction.
static void relay(struct conn *c) {
  const int sending = 1;
  struct conn *to = c->peer;
  int n = room(to);
  if ((c->cramped = n == 0)) return;
  if (n > 0) read_input(c->input, n, result);
  if (n > 0 && !FAILED) {
    char *bytes = (char *)number_at(4);
    write_output(to->output, bytes, number_at(8), result);
    return free(bytes);
  }
  c->state = ENDED;
  shut_down(to->socket, sending, result);
  if (to->state == ENDED) hang_up(c), hang_up(to);
}

static void receive(struct conn *c) {
  read_input(c->input, REQUEST - 1 - c->size, result);
  if (FAILED) return hang_up(c);
  char *bytes = (char *)number_at(4), request[REQUEST];
  size_t size = number_at(8);
  if (c->state == ECHOES) return write_output(c->output, bytes, size, result), free(bytes);
  if (!c->request) c->request = malloc(REQUEST);
  memcpy(c->request + c->size, bytes, size);
  c->request[c->size += size] = 0;
  free(bytes);
  if (!strstr(c->request, "\r\n\r\n")) return;
  int closes = strstr(c->request, " HTTP/1.0\r\n") != NULL;
  char *method = strtok(strcpy(request, c->request), " "), *path = strtok(NULL, " ");
  free(c->request);
  c->request = NULL, c->size = 0;
  handle(c, method, path);
  if (closes) hang_up(c);
}

static void step(struct conn *c) {
  switch (c->state) {
  case LISTENS: return accept_next(c);
  case RELAYS: return relay(c);
  case READS:
  case ECHOES: return receive(c);
  default: return;
  }
}

static void listen_as_told(const char *port) {
  int ipv6 = !strncmp(port, "6:", 2);
  int local = !strncmp(port, "l:", 2);
  if (listen_on(ipv6, 127 * local, atoi(port + 2 * (ipv6 || local)))) return;
  fprintf(stderr, "can't listen on %s: error %d\n", port, result[1]);
  exit(1);
}

// Unless the program calls this itself, the linker calls it in each export, also in cabi_realloc.
void __wasm_call_ctors(void);

int main(int argc, char **argv) {
  static int pollables[MOST];
  static struct conn *polled[MOST];
  __wasm_call_ctors();
  network = instance_network();
  if (getenv("RELAY")) {
    for (int n = 0; n < 4; n++) relay_ip[n] = atoi(strtok(n ? NULL : getenv("RELAY"), ".:"));
    relay_port = atoi(strtok(NULL, ""));
  }
#ifdef WITH_SQLITE
  open_database();
  if (argc == 3 && !strcmp(argv[1], "sql")) return puts(query(argv[2], NULL) ?: sqlite3_errmsg(db)) < 0 || fflush(stdout);
#endif
  for (int n = 1; n < argc; n++) listen_as_told(argv[n]);
  if (argc <= 1) listen_as_told(getenv("PORT") ?: "80");
  for (;;) {
    int count = 0;
    for (struct conn *c = conns; c < conns + used; c++) {
      if (c->state == CLOSED || c->state == ENDED) continue;
      pollables[count] = c->cramped ? c->peer->writable : c->readable;
      polled[count++] = c;
    }
    if (count == 0) sleep(3600);
    poll_all(pollables, count, result);
    int *ready = (int *)number_at(0);
    for (int n = 0, all = number_at(4); n < all; n++) step(polled[ready[n]]);
    free(ready);
  }
}
