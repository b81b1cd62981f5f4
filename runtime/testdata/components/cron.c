// A job for Spin's cron trigger. It prints its time, and fails with the variable `failure` if there is one.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

__attribute__((import_module("fermyon:spin/variables@2.0.0"), import_name("get")))
void variable(const char *, size_t, uint32_t *);

__attribute__((export_name("cabi_realloc"))) void *cabi_realloc(void *old, size_t old_size, size_t align, size_t size) {
  return realloc(old, size);
}

static volatile int prepared;

__attribute__((constructor)) static void prepare(void) { prepared = 1; }

__attribute__((export_name("handle-cron-event"))) uint32_t *handle(uint64_t timestamp) {
  static uint32_t found[4], result[4];
  setvbuf(stdout, NULL, _IONBF, 0); // see fetch.c
  printf("prepared %d at %llu\n", prepared, (unsigned long long)timestamp);
  variable("failure", 7, found);
  result[0] = !found[0];
  result[2] = found[1];
  result[3] = found[2];
  return result;
}

__attribute__((export_name("cabi_post_handle-cron-event"))) void handled(uint32_t *result) { prepared = 0; }

int main(void) { return 0; }
