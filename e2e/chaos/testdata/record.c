// Answers HTTP requests for the path /ID. It first reports the id and a random nonce to a recorder,
// so that repeated executions are noticed. Then it takes its time, so that faults interrupt it. At
// last, it checks that the whole body arrives. Argument: the address of the recorder.
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <wasmatrix.h>

int main(int argc, char **argv) {
  char url[256], why[256];
  uint32_t nonce[2];
  if (argc != 2 || getentropy(nonce, sizeof nonce) != 0) return 3;
  const char *id = getenv("QUERY_STRING");
  snprintf(url, sizeof url, "http://%s/%s/%08x%08x", argv[1], id, nonce[0], nonce[1]);
  int32_t status = 0, request = wm_http_get("http", url, NULL, &status);
  if (request < 0 || status != 204) {
    fprintf(stderr, "%s: status %d, %s\n", url, status, request < 0 ? wm_error(why, sizeof why) : "");
    return 4;
  }
  wm_http_close(request);
  poll(NULL, 0, 200);
  char part[4096];
  size_t length = 0;
  for (ssize_t n; (n = read(0, part, sizeof part)) > 0;) length += n;
  const char *sent = getenv("CONTENT_LENGTH");
  if (length != (size_t)(sent ? atoi(sent) : 0)) return 5;
  printf("Content-Type: text/plain\n\n%s", id);
}
