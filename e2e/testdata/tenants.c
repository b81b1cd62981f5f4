// A CGI program that allows certificates for the names that begin with "good". It answers all other
// requests with status 200, too, as many apps do.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int main(void) {
  const char *query = getenv("QUERY_STRING");
  puts("Content-Type: text/plain\n");
  if (!strcmp(getenv("PATH_INFO"), "/allowed") && !strncmp(query, "domain=good", 11)) {
    puts(query + strlen("domain="));
  } else {
    puts("welcome");
  }
  return 0;
}
