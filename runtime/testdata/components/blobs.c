// Uses blobs through wasi:blobstore, and prints the results.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FROM(module, name) __attribute__((import_module(module), import_name(name)))
#define STORE "wasi:blobstore/blobstore@0.2.0-draft"
#define CONTAINER "wasi:blobstore/container@0.2.0-draft"
#define TYPES "wasi:blobstore/types@0.2.0-draft"
#define STREAMS "wasi:io/streams@0.2.12"
#define TEXT(s) s, strlen(s)
#define STRING const char *, size_t

FROM(STORE, "get-container") void get_container(STRING, char *);
FROM(STORE, "copy-object") void copy_object(STRING, STRING, STRING, STRING, char *);
FROM(STORE, "move-object") void move_object(STRING, STRING, STRING, STRING, char *);
FROM(CONTAINER, "[method]container.name") void container_name(int, char *);
FROM(CONTAINER, "[method]container.has-object") void has_object(int, STRING, char *);
FROM(CONTAINER, "[method]container.object-info") void object_info(int, STRING, char *);
FROM(CONTAINER, "[method]container.get-data") void get_data(int, STRING, uint64_t, uint64_t, char *);
FROM(CONTAINER, "[method]container.write-data") void write_data(int, STRING, int, char *);
FROM(CONTAINER, "[method]container.list-objects") void list_objects(int, char *);
FROM(CONTAINER, "[method]container.delete-object") void delete_object(int, STRING, char *);
FROM(CONTAINER, "[method]container.clear") void clear(int, char *);
FROM(CONTAINER, "[method]stream-object-names.read-stream-object-names") void read_names(int, uint64_t, char *);
FROM(CONTAINER, "[method]stream-object-names.skip-stream-object-names") void skip_names(int, uint64_t, char *);
FROM(TYPES, "[static]outgoing-value.new-outgoing-value") int value_new(void);
FROM(TYPES, "[method]outgoing-value.outgoing-value-write-body") void value_body(int, char *);
FROM(TYPES, "[static]outgoing-value.finish") void value_finish(int, char *);
FROM(TYPES, "[resource-drop]outgoing-value") void value_drop(int);
FROM(TYPES, "[static]incoming-value.incoming-value-consume-sync") void consume_sync(int, char *);
FROM(TYPES, "[static]incoming-value.incoming-value-consume-async") void consume_async(int, char *);
FROM(TYPES, "[method]incoming-value.size") uint64_t value_size(int);
FROM(STREAMS, "[method]output-stream.blocking-write-and-flush") void stream_write(int, STRING, char *);
FROM(STREAMS, "[method]input-stream.blocking-read") void stream_read(int, uint64_t, char *);
FROM(STREAMS, "[resource-drop]output-stream") void output_drop(int);
FROM(STREAMS, "[resource-drop]input-stream") void input_drop(int);

__attribute__((export_name("cabi_realloc"))) void *cabi_realloc(void *old, size_t old_size, size_t align, size_t size) {
  return realloc(old, size);
}

static _Alignas(8) char result[64];
static int container;

static int number_at(int offset) {
  int n;
  memcpy(&n, result + offset, sizeof n);
  return n;
}

// print prints a text or bytes whose address and length are in the result.
static void print(const char *what, int offset) {
  printf("%s=%.*s\n", what, number_at(offset + 4), (char *)(intptr_t)number_at(offset));
}

// ok returns the value of a call, and ends the program if that has failed.
static int ok(void) {
  if (result[0]) {
    print("error", 4);
    exit(0);
  }
  return number_at(4);
}

// fill writes a text to a value several times.
static void fill(int value, const char *text, int times) {
  value_body(value, result);
  int body = ok();
  while (times-- > 0 && !result[0]) stream_write(body, TEXT(text), result);
  output_drop(body);
}

static void list(int skip) {
  list_objects(container, result);
  int names = ok();
  skip_names(names, skip, result);
  do {
    read_names(names, 2, result);
    int *page = (int *)(intptr_t)ok();
    for (int n = 0; n < number_at(8); n++) printf("%.*s ", page[2 * n + 1], (char *)(intptr_t)page[2 * n]);
  } while (!result[12]);
  puts("end");
}

int main(void) {
  setvbuf(stdout, NULL, _IONBF, 0); // see fetch.c
  static char part[4097];
  memset(part, 'x', sizeof part - 1);
  get_container(TEXT("other"), result);
  print("other", 4);
  get_container(TEXT("default"), result);
  container = ok();
  container_name(container, result);
  print("name", 4);

  int value = value_new(); // the body first
  fill(value, "0123456789", 1);
  write_data(container, TEXT("a"), value, result), ok();
  value_finish(value, result), ok();
  get_data(container, TEXT("a"), 2, 4, result);
  consume_sync(ok(), result);
  print("range", 4);

  value = value_new();
  fill(value, part, 3000);
  write_data(container, TEXT("late"), value, result);
  print("late", 4);
  value_drop(value);

  value = value_new(); // the name first, for a blob that is larger than the guest's memory
  write_data(container, TEXT("large"), value, result), ok();
  fill(value, part, 3000);
  value_finish(value, result), ok();
  get_data(container, TEXT("large"), 0, UINT64_MAX, result);
  value = ok();
  int size = (int)value_size(value), read = 0;
  consume_async(value, result);
  int body = ok();
  while (stream_read(body, 65536, result), !result[0]) {
    read += number_at(8);
    free((void *)(intptr_t)number_at(4));
  }
  input_drop(body);
  object_info(container, TEXT("large"), result);
  printf("large=%d,%d,%d\n", size, read, number_at(32));

  for (int n = 0; n < 100; n++) {
    value = value_new();
    write_data(container, TEXT("dropped"), value, result), ok();
    fill(value, "half", 1);
    value_drop(value);
  }
  has_object(container, TEXT("dropped"), result);
  printf("dropped=%d,%d\n", result[0], result[4]);
  copy_object(TEXT("default"), TEXT("a"), TEXT("default"), TEXT("b"), result), ok();
  move_object(TEXT("default"), TEXT("b"), TEXT("default"), TEXT("c"), result), ok();
  move_object(TEXT("default"), TEXT("c"), TEXT("guest"), TEXT("c"), result), ok();
  list(0);
  delete_object(container, TEXT("large"), result), ok();
  list(1);
  clear(container, result), ok();
  list(0);
  return 0;
}
