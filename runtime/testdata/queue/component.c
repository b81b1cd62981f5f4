// A worker that sends further jobs, as go/main.go does.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TEXT(s) (s), (s) ? strlen(s) : 0

__attribute__((import_module("wasmatrix:queue/jobs@1.0.0"), import_name("send")))
void send_job(const char *, size_t, const char *, size_t, int has_options, uint64_t delay, int has_key, const char *, size_t,
              int in_transaction, uint32_t *);
__attribute__((import_module("fermyon:spin/sqlite@2.0.0"), import_name("[static]connection.open")))
void open_database(const char *, size_t, uint32_t *);
__attribute__((import_module("fermyon:spin/sqlite@2.0.0"), import_name("[method]connection.execute")))
void execute(uint32_t, const char *, size_t, void *, size_t, uint32_t *);

__attribute__((export_name("cabi_realloc"))) void *cabi_realloc(void *old, size_t old_size, size_t align, size_t size) {
  return realloc(old, size);
}

int main(void) {
  static char data[100];
  static uint32_t r[8];
  setvbuf(stdout, NULL, _IONBF, 0); // see ../components/fetch.c
  fread(data, 1, sizeof data - 1, stdin);
  printf("%s %s %s\n", getenv("WASMATRIX_JOB_ID"), getenv("WASMATRIX_JOB_ATTEMPT"), data);
  open_database("default", 7, r);
  uint32_t db = r[1];
  const char *ends[] = {"ROLLBACK", "COMMIT"};
  for (int i = 0; i < 2; i++) {
    execute(db, "BEGIN", 5, NULL, 0, r);
    send_job("mail", 4, TEXT(ends[i]), 1, 0, 0, NULL, 0, 1, r);
    execute(db, TEXT(ends[i]), NULL, 0, r);
  }
  send_job("mail", 4, "later", 5, 1, 60000, 1, "k", 1, 0, r);
  printf("%u\n", r[2]);
  send_job("other/mail", 10, NULL, 0, 0, 0, 0, NULL, 0, 0, r);
  if ((uint8_t)r[0] == 1 && (uint8_t)r[1] == 0) printf("%.*s\n", (int)r[3], (char *)r[2]); // access-denied
  return 1;
}
