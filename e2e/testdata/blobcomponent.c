// Answers with the blob "photo", as a component. It goes on after its response.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FROM(module, name) __attribute__((import_module(module), import_name(name)))
#define TYPES "wasi:http/types@0.2.12"
#define TEXT(s) s, strlen(s)

FROM("wasi:cli/environment@0.2.12", "get-environment") void get_environment(void *);
FROM(TYPES, "[constructor]fields") int fields_new(void);
FROM(TYPES, "[method]fields.append") void fields_append(int, const char *, size_t, const char *, size_t, char *);
FROM(TYPES, "[constructor]outgoing-response") int response_new(int);
FROM(TYPES, "[static]response-outparam.set") void respond(int, int, int, int, int64_t, int, int, int, int);
FROM("wasi:clocks/monotonic-clock@0.2.12", "subscribe-duration") int after(int64_t);
FROM("wasi:io/poll@0.2.12", "[method]pollable.block") void block(int);

__attribute__((export_name("cabi_realloc"))) void *cabi_realloc(void *old, size_t old_size, size_t align, size_t size) {
  return realloc(old, size);
}

__attribute__((export_name("wasi:http/incoming-handler@0.2.12#handle"))) void handle(int request, int out) {
  struct {
    struct {
      const char *name;
      size_t name_len;
      const char *value;
      int value_len;
    } *all;
    size_t count;
  } env;
  _Alignas(8) char result[16];
  char reference[200] = "";
  get_environment(&env);
  for (size_t n = 0; n < env.count; n++) {
    if (!strncmp(env.all[n].name, "WASMATRIX_BLOB_TOKEN", env.all[n].name_len)) {
      strcat(strncat(strcpy(reference, "token="), env.all[n].value, env.all[n].value_len), "&key=photo");
    }
  }
  int header = fields_new();
  fields_append(header, TEXT("wasmatrix-blob"), TEXT(reference), result);
  respond(out, 0, response_new(header), 0, 0, 0, 0, 0, 0);
  block(after(1000000));
}

int main(void) { return 0; }
