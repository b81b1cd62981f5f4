// Reports a scheduled run to a recorder, with a nonce that tells runs from repeated HTTP requests.
// Arguments: the address of the recorder, and the name of the job.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <wasmatrix.h>

int main(int argc, char **argv) {
  char url[256];
  uint32_t nonce[2];
  if (argc != 3 || getentropy(nonce, sizeof nonce) != 0) return 3;
  snprintf(url, sizeof url, "http://%s/?job=%s&due=%s&version=%s&nonce=%08x%08x", argv[1], argv[2],
           getenv("WASMATRIX_DUE_AT"), getenv("VERSION"), nonce[0], nonce[1]);
  int32_t status = 0;
  return wm_http_get("http", url, NULL, &status) < 0 || status != 204 ? 4 : 0;
}
