// The worker and the sender of the queue post (post.go).
//
// The worker adds its job to the table delivered. A request is a line "HOW ID". With "alone", it
// sends the job ID. With "commit" and "rollback", it does so in a transaction that also adds ID to
// the table letters. The answer is the status.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <wasmatrix.h>

static wm_sql db = {.capability = "sql", .database = "post"};

static int32_t run(const char *statement, const char *id) {
  unsigned char buffer[128];
  wm_args args = {.bytes = buffer, .size = sizeof buffer};
  if (id) wm_arg_text(&args, id);
  return wm_sql_run(db, statement, &args, NULL);
}

static int32_t send(const char *how, const char *id) {
  wm_queue post = {"queue", "post"};
  if (!strcmp(how, "alone")) return wm_queue_send(post, WM_TEXT(id), NULL, 0, NULL);
  int32_t status = run("BEGIN IMMEDIATE", NULL);
  if (status == WM_OK) status = wm_queue_send(post, WM_TEXT(id), NULL, 0, &db);
  if (status == WM_OK) status = run("INSERT INTO letters VALUES (?)", id);
  return status == WM_OK ? run(how, NULL) : status;
}

int main(void) {
  static char line[100];
  fread(line, 1, sizeof line - 1, stdin);
  if (getenv("WASMATRIX_JOB_ID")) return run("INSERT INTO delivered VALUES (?)", line) != WM_OK;
  char *how = strtok(line, " \n"), *id = strtok(NULL, " \n");
  printf("Content-Type: text/plain\n\n%d\n", how && id ? send(how, id) : WM_INVALID_REQUEST);
}
