// Shows the variable KEY backwards, which nodes don't mask, and prints it as it is by accident. It fails if KEY begins with "bad".
// With the query scan=TEXT, it searches its memory for TEXT backwards instead.
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int scan(const char *backwards) {
  __builtin_wasm_memory_grow(0, 16);
  size_t size = __builtin_wasm_memory_size(0) << 16, n = strlen(backwards);
  for (size_t at = 1; at + n <= size; at++) {
    size_t same = 0;
    while (same < n && ((volatile char *)at)[same] == backwards[n - 1 - same]) same++;
    if (same == n) return 1;
  }
  return 0;
}

int main(int argc, char **argv) {
  const char *key = getenv("KEY") ?: "", *query = getenv("QUERY_STRING");
  if (!strncmp(key, "bad", 3)) {
    printf("The service has refused to accept this key: %s\n", key);
    return 3;
  }
  if (query) puts("Content-Type: text/plain\n");
  if (query && !strcmp(query, "count")) return puts("1") < 0;
  if (query && !strncmp(query, "scan=", 5)) return puts(scan(query + 5) ? "found" : "absent") < 0;
  fprintf(stderr, "using %s\n", key);
  for (size_t n = strlen(key); n > 0; n--) putchar(key[n - 1]);
  puts("");
  fflush(stdout);
  if (argc > 1) poll(NULL, 0, atoi(argv[1]));
  return 0;
}
