// A worker for jobs and messages, and a CGI program that sends them. All use the database shop.
//
// A worker records its start in the table runs. If its input begins with "hold", it waits until the
// table gate has a row. With "fail", it fails until then. At its end, it sets runs.done.
//
// The lines of a request are "send QUEUE DATA", "join QUEUE DATA" for the same in the open
// transaction, "publish SUBJECT DATA", or SQL. Each is answered with "ok" or the error.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wasi/api.h>

#include <wasmatrix.h>

static wm_sql db = {.capability = "sql", .database = "shop"};
static char text[1024];

static int serve(void) {
  printf("Content-Type: text/plain\n\n");
  for (char line[1024], words[1024]; fgets(line, sizeof line, stdin);) {
    char *verb = strtok(strcpy(words, line), " \n"), *name = strtok(NULL, " \n"), *data = strtok(NULL, " \n");
    int join = data && !strcmp(verb, "join");
    int32_t status;
    if (data && (join || !strcmp(verb, "send"))) {
      status = wm_queue_send((wm_queue){"queue", name}, WM_TEXT(data), NULL, 0, join ? &db : NULL);
    } else if (data && !strcmp(verb, "publish")) {
      status = wasmatrix_msg_publish(WM_TEXT("messaging"), WM_TEXT(name), WM_TEXT(data));
    } else {
      status = wm_sql_run(db, line, NULL, NULL);
    }
    status < 0 ? printf("error %d: %s\n", status, wm_error(text, sizeof text)) : puts("ok");
  }
  return 0;
}

static void rest(void) {
  __wasi_subscription_t time = {.u = {.tag = __WASI_EVENTTYPE_CLOCK, .u.clock = {.id = __WASI_CLOCKID_MONOTONIC, .timeout = 100000000}}};
  __wasi_event_t event;
  __wasi_size_t events;
  if (__wasi_poll_oneoff(&time, &event, 1, &events)) abort();
}

static int is_open(void) {
  wm_rows rows;
  wm_value v;
  return wm_sql_run(db, "SELECT 1 FROM gate", NULL, &rows) == WM_OK && wm_sql_next(&rows, &v, NULL, 0) >= 0;
}

// insist repeats a statement while the databases have no leader.
static void insist(const char *statement, const wm_args *args) {
  while (wm_sql_run(db, statement, args, NULL) < 0) rest();
}

int main(void) {
  if (getenv("REQUEST_METHOD")) return serve();
  static char data[128];
  static int runs;
  if (runs++) return 9;  // the guest isn't fresh
  fread(data, 1, sizeof data - 1, stdin);
  unsigned char buffer[512];
  wm_args args = {.bytes = buffer, .size = sizeof buffer};
  wm_arg_text(&args, data);
  wm_arg_text(&args, getenv("WASMATRIX_SUBJECT") ?: getenv("WASMATRIX_JOB_ATTEMPT"));
  wm_arg_text(&args, getenv("VERSION") ?: "");
  insist("INSERT OR IGNORE INTO runs VALUES (?, ?, ?, 0)", &args);
  if (!strncmp(data, "fail", 4) && !is_open()) {
    fprintf(stderr, "looking at the gate\nthe gate is <closed>\n");
    return 3;
  }
  while (!strncmp(data, "hold", 4) && !is_open()) rest();
  insist("UPDATE runs SET done = 1 WHERE data = ? AND attempt = ? AND version = ?", &args);
}
