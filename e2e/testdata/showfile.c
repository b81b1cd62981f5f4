// A CGI program that prints the variable GREETING, and the file that the query names; - is the body.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int main(void) {
  const char *greeting = getenv("GREETING"), *name = getenv("QUERY_STRING");
  FILE *file = strcmp(name, "-") ? fopen(name, "r") : stdin;
  printf("Content-Type: text/plain\n\n%s:%s", greeting ? greeting : "", file ? "" : "no file");
  for (int c; file && (c = getc(file)) != EOF;) {
    putchar(c);
  }
  return 0;
}
