// Answers HTTP requests with 503 until the time in UNTIL, and with 1 from then on. Without UNTIL, it fails.
// If UNTIL is negative, it answers with 500.
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

int main(void) {
  const char *until = getenv("UNTIL");
  if (!until) {
    fprintf(stderr, "UNTIL is missing\n");
    return 3;
  }
  if (atol(until) < 0) {
    printf("Status: 500 Internal Server Error\r\n\r\n");
    return 0;
  }
  if (time(NULL) < atol(until)) {
    printf("Status: 503 Not Yet\r\n\r\nwait\n");
    return 0;
  }
  printf("Content-Type: text/plain\r\n\r\n1\n");
  return 0;
}
