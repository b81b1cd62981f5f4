// A worker and a sender for the figure queues.
//
// With the argument "flood", it sends empty jobs until it is stopped. With "timed", it sends 300 that
// contain the time, 20 ms apart. As a worker, it prints how many microseconds such a job has taken.
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <wasi/api.h>

#include <wasmatrix.h>

int main(int argc, char **argv) {
  wm_queue queue = {"queue", "jobs"};
  __wasi_timestamp_t now, sent;
  if (argc == 1) {
    if (read(0, &sent, sizeof sent) > 0 && !__wasi_clock_time_get(__WASI_CLOCKID_REALTIME, 1, &now)) printf("%d\n", (int)((now - sent) / 1000));
    return 0;
  }
  while (!strcmp(argv[1], "flood")) {
    if (wm_queue_send(queue, NULL, 0, NULL, 0, NULL) < 0) return 1;
  }
  __wasi_subscription_t pause = {.u = {.tag = __WASI_EVENTTYPE_CLOCK, .u.clock = {.id = __WASI_CLOCKID_MONOTONIC, .timeout = 20000000}}};
  __wasi_event_t event;
  __wasi_size_t events;
  for (int n = 0; n < 300; n++) {
    if (__wasi_poll_oneoff(&pause, &event, 1, &events) || __wasi_clock_time_get(__WASI_CLOCKID_REALTIME, 1, &sent)) return 1;
    if (wm_queue_send(queue, &sent, sizeof sent, NULL, 0, NULL) < 0) return 1;
  }
}
