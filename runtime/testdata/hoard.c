// A CGI program that uses memory. The query string is "hold=MIB", or "stream=MIB" for a response
// without an end. It asks for 8 MiB more than it writes.

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int main(void) {
  const char *query = getenv("QUERY_STRING"), *number = strchr(query, '=');
  size_t size = number ? (size_t)atoi(number + 1) << 20 : 0;
  volatile char *memory = malloc(size + (8 << 20));
  if (!memory) return 1;
  for (size_t at = 0; at < size; at += 4096) memory[at] = 1;
  puts("Content-Type: text/plain\n\nbegun");
  fflush(stdout);
  while (!strncmp(query, "stream", 6)) {
    poll(NULL, 0, 200);
    for (size_t at = 0; at < size; at += 4096) {
      if (memory[at] != 1) return 2;
    }
    puts("tick");
    fflush(stdout);
  }
  return 0;
}
