// Says whether it can create a file, and how long its input is.
#include <stdio.h>

int main(void) {
  char input[100];
  printf("%s file, %zu bytes", fopen("/tmp/file", "w") ? "a" : "no", fread(input, 1, sizeof input, stdin));
  return 0;
}
