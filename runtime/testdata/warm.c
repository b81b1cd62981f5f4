// A handler that keeps what a warm guest must not use again: a descriptor, or a generator's seed.
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <wasmatrix.h>

static int kept;

static int create(void) { return open("/tmp/file", O_CREAT | O_WRONLY); }

WM_HTTP_HANDLER {
  wm_incoming r;
  wm_request_head(&r);
  if (strcmp(r.url, "/random") == 0) {
    printf("%u\n", arc4random());
  } else if (kept == 0) {
    kept = create();
  } else {
    printf("opened %d; ", create());
    printf("write to %d: %s; ", kept, write(kept, "x", 1) < 0 ? strerror(errno) : "it works");
    printf("closed it: %d; ", close(kept));
    printf("opened %d\n", create());
  }
  fflush(stdout);
  wm_header header = {0};
  wm_response_begin(200, &header);
}
