// Runs each line of an HTTP request as a statement, on one connection. Answers with a line for each:
// its first value, or the error. Argument: the capability.
#include <stdio.h>
#include <string.h>

#include <wasmatrix.h>

int main(int argc, char **argv) {
  if (argc != 2) return 2;
  wm_sql db = {.capability = argv[1]};
  printf("Content-Type: text/plain\n\n");
  for (char line[1024], text[1024]; fgets(line, sizeof line, stdin);) {
    wm_rows rows;
    wm_value v = {.kind = WM_NULL};
    int32_t status = wm_sql_run(db, line, NULL, &rows);
    if (status < 0) {
      printf("error %d: %s\n", status, wm_error(text, sizeof text));
      continue;
    }
    wm_sql_next(&rows, &v, text, sizeof text);
    v.kind == WM_INTEGER ? printf("%lld\n", v.integer) : printf("%s\n", text);
  }
}
