// This server performs the operations that go/main.go describes, for one client at a time. It is a
// native program, or a component with wasi:sockets 0.2.
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#ifdef __wasi__
// Some distributions lack the compiler's runtime library. libc calls this with times, which fit.
__int128 __muloti4(__int128 a, __int128 b, int *overflow) { return *overflow = 0, (long long)a * (long long)b; }

#define FROM(module, name) __attribute__((import_module(module "@0.2.12"), import_name(name)))
#define TCP(name) FROM("wasi:sockets/tcp", "[method]tcp-socket." name)
#define STREAM(name) FROM("wasi:io/streams", name)
FROM("wasi:sockets/instance-network", "instance-network") int instance_network(void);
FROM("wasi:sockets/tcp-create-socket", "create-tcp-socket") void create_socket(int, int *);
FROM("wasi:sockets/tcp", "[resource-drop]tcp-socket") void drop_socket(int);
TCP("start-bind") void start_bind(int, int, int, int, int, int, int, int, int, int, int, int, int, int, int *);
TCP("finish-bind") void finish_bind(int, int *);
TCP("start-listen") void start_listen(int, int *);
TCP("finish-listen") void finish_listen(int, int *);
TCP("accept") void accept_socket(int, int *);
TCP("subscribe") int subscribe(int);
STREAM("[method]input-stream.blocking-read") void read_input(int, int64_t, int *);
STREAM("[method]output-stream.blocking-write-and-flush") void write_output(int, const char *, size_t, int *);
STREAM("[resource-drop]input-stream") void drop_input(int);
STREAM("[resource-drop]output-stream") void drop_output(int);
FROM("wasi:io/poll", "[method]pollable.block") void block(int);

__attribute__((export_name("cabi_realloc"))) void *cabi_realloc(void *old, size_t old_size, size_t align, size_t size) {
  return realloc(old, size ? size : 1);
}

// Unless the program calls this itself, the linker calls it in each export, also in cabi_realloc.
void __wasm_call_ctors(void);

static int listener, waiting, client[4], result[4];

static void start(void) {
  __wasm_call_ctors();
  create_socket(0, result);
  listener = result[1];
  start_bind(listener, instance_network(), 0, atoi(getenv("PORT")), 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, result);
  finish_bind(listener, result), start_listen(listener, result), finish_listen(listener, result);
  waiting = subscribe(listener);
}

static void take_client(void) {
  do block(waiting), accept_socket(listener, client);
  while ((char)client[0]);
}

static int receive(char *to, int most) {
  read_input(client[2], most, result);
  if ((char)result[0]) return 0;
  memcpy(to, (char *)result[1], result[2]), free((char *)result[1]);
  return result[2];
}

static void transmit(const char *text, int size) {
  for (int at = 0; at < size; at += 4096) write_output(client[3], text + at, size - at < 4096 ? size - at : 4096, result);
}

static void hang_up(void) { drop_input(client[2]), drop_output(client[3]), drop_socket(client[1]); }
#else
#include <arpa/inet.h>

static int listener, client;

static void start(void) {
  struct sockaddr_in address = {AF_INET, htons(atoi(getenv("PORT"))), {inet_addr(getenv("HOST"))}};
  listener = socket(AF_INET, SOCK_STREAM, 0);
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
  if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 8)) abort();
}

static void take_client(void) { client = accept(listener, NULL, NULL); }
static int receive(char *to, int most) { return read(client, to, most); }
static void transmit(const char *text, int size) { send(client, text, size, MSG_NOSIGNAL); }
static void hang_up(void) { close(client); }
#endif

enum { MOST_VISITS = 2000, MOST = 4 << 20, PATH = 512 };

static int slots[] = {-1, -1, -1, -1};
static char request[MOST], response[MOST], content[MOST], *end;

#define SAY(...) (end += sprintf(end, __VA_ARGS__), 0)

static const char *error_name(void) {
#define NAME(code) case code: return #code;
  switch (errno) {
    NAME(EBADF) NAME(EEXIST) NAME(EINVAL) NAME(EISDIR) NAME(ELOOP) NAME(ENOENT) NAME(ENOTDIR) NAME(ENOTEMPTY) NAME(EPERM)
  }
  return strerror(errno);
}

// These functions return -1 if a call has failed.

static int checksum(const char *path) {
  int file = open(path, O_RDONLY), n;
  if (file < 0) return -1;
  uint32_t sum = 0;
  while ((n = read(file, content, MOST)) > 0) {
    for (int i = 0; i < n; i++) sum = sum * 31 + (unsigned char)content[i] + 1;
  }
  close(file);
  // For a directory, the component's own adapter gives EBADF in place of EISDIR.
  return n < 0 ? SAY("unreadable") : SAY("%u", sum);
}

static int describe(const char *path) {
  struct stat s;
  if (lstat(path, &s)) return -1;
  int modified = s.st_mtime < 1500000000 ? s.st_mtime : 1500000000;
  if (S_ISDIR(s.st_mode)) return SAY("directory %d", modified);
  if (S_ISREG(s.st_mode)) return SAY("file %d %d %d ", modified, (int)s.st_nlink, (int)s.st_size) + checksum(path);
  int n = readlink(path, content, PATH);
  return n < 0 ? -1 : SAY("link %.*s", n, content);
}

// put writes a file of dots.
static int put(const char *path, int size) {
  int file = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
  return file < 0 || write(file, memset(content, '.', size), size) < 0 ? -1 : close(file);
}

static int visit(const char *operation, const char *path) {
  char file[2 * PATH], next[2 * PATH];
  DIR *dir = opendir(path);
  if (!dir) return -1;
  int visits = 0, failed = 0;
  for (struct dirent *e; !failed && visits < MOST_VISITS && (e = readdir(dir));) {
    if (e->d_name[0] == '.') continue;
    struct stat s;
    sprintf(file, "%s/%s", path, e->d_name), sprintf(next, "%s.next", path), visits++;
    if (!strcmp(operation, "list")) failed = SAY("%s ", e->d_name);
    else if (!strcmp(operation, "clear")) failed = unlink(file);
    else failed = stat(file, &s) || put(next, s.st_size + 1) || rename(next, file);
  }
  closedir(dir);
  return failed ? -1 : strcmp(operation, "list") ? SAY("%d", visits) : 0;
}

static int open_slot(int *slot, char mode, const char *path) {
  int flags = mode == 'a' ? O_WRONLY | O_APPEND : mode == 'w' ? O_RDWR | O_TRUNC : mode == 'x' ? O_RDWR | O_EXCL : O_RDWR;
  int file = open(path, mode == 'r' ? flags : flags | O_CREAT, 0600);
  if (file < 0) return -1;
  if (*slot >= 0) close(*slot);
  return *slot = file, 0;
}

static int perform(char *line) {
  char *word[5], path[5][2 * PATH];
  int number[5];
  for (int n = 0; n < 5; n++) word[n] = strsep(&line, " ") ?: "";
  for (int n = 1; n < 5; n++) sprintf(path[n], "%s/%s", getenv("ROOT"), word[n]), number[n] = atoi(word[n]);
  int *slot = &slots[number[1] & 3];
#define IS(name) !strcmp(word[0], name)
  if (IS("open")) return open_slot(slot, word[2][0], path[3]);
  if (IS("write") || IS("pwrite")) {
    memset(content, number[3], number[2]);
    for (int n, at = 0; at < number[2]; at += n) {
      n = IS("write") ? write(*slot, content, number[2] - at) : pwrite(*slot, content, number[2] - at, number[4] + at);
      if (n < 0) return -1;
    }
    return 0;
  }
  if (IS("cut")) return ftruncate(*slot, number[2]);
  if (IS("sync")) return fsync(*slot);
  if (IS("close")) return close(*slot) ?: (*slot = -1, 0);
  if (IS("mkdir")) return mkdir(path[1], 0700);
  if (IS("rmdir")) return rmdir(path[1]);
  if (IS("unlink")) return unlink(path[1]);
  if (IS("rename")) return rename(path[1], path[2]);
  if (IS("link")) return link(path[1], path[2]);
  if (IS("symlink")) return symlink(word[1], path[2]);
  if (IS("utimes")) return utimensat(AT_FDCWD, path[1], (struct timespec[]){{number[2]}, {number[2]}}, 0);
  if (IS("read")) return checksum(path[1]);
  if (IS("stat")) return describe(path[1]);
  if (!(IS("fill"))) return visit(word[0], path[1]);
  if (mkdir(path[1], 0700) && errno != EEXIST) return -1;
  for (int n = 0; n < number[2]; n++) {
    if (sprintf(path[2], "%s/%d", path[1], n), put(path[2], 1)) return -1;
  }
  return 0;
}

// read_request returns the body, or NULL if the client has left.
static char *read_request(void) {
  for (int n, size = 0; (n = receive(request + size, MOST - 1 - size)) > 0;) {
    request[size += n] = 0;
    char *body = strstr(request, "\r\n\r\n"), *length = strstr(request, "Content-Length:");
    if (body && strlen(body + 4) >= (length ? atoi(length + 15) : 0)) return body + 4;
  }
  return NULL;
}

int main(void) {
  for (start();; hang_up()) {
    take_client();
    char *body = read_request(), head[128];
    if (!body) continue;
    end = response;
    for (char *line = strtok(body, "\n"); line; line = strtok(NULL, "\n")) {
      const char *ending = perform(line) ? error_name() : "";
      end += sprintf(end, "%s\n", ending);
    }
    transmit(head, sprintf(head, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n", (int)(end - response)));
    transmit(response, end - response);
  }
}
