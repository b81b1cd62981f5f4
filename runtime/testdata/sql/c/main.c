// Uses SQL and prints the results. The programs in the other languages print the same.
#include <stdio.h>

#include "wasmatrix.h"

static const char *truth(int b) { return b ? "true" : "false"; }

int main(void) {
  wm_sql db = {.capability = "sql"};
  char text[200], code[10];
  unsigned char buffer[100];
  wm_args args = {.bytes = buffer, .size = sizeof buffer};
  wm_rows rows;
  wm_value v;
  wm_sql_run(db, "CREATE TABLE t (id INTEGER PRIMARY KEY, r REAL, s TEXT, b BLOB, n)", NULL, NULL);
  wm_arg_integer(&args, -5000000000);
  wm_arg_real(&args, 1.5);
  wm_arg_text(&args, "größe");
  wm_arg_blob(&args, "\0\1\377", 3);
  wm_arg_null(&args);
  const char *insert = "INSERT INTO t VALUES (?, ?, ?, ?, ?)";
  wm_sql_run(db, insert, &args, &rows);
  printf("inserted %lld %lld\n", rows.changes, rows.last_insert_id);

  wm_sql_run(db, "BEGIN", NULL, NULL);
  int32_t status = wm_sql_run(db, insert, &args, &rows);
  printf("rejected %s %s %s\n", truth(status == WM_INVALID_REQUEST), wm_sql_code(code, sizeof code), truth(wm_sql_in_transaction(db)));
  wm_sql_run(db, "DELETE FROM t", NULL, NULL);
  wm_sql_close(db);

  wm_sql_run(db, "SELECT * FROM t UNION ALL SELECT 2, 0.25, '', x'', 3", NULL, &rows);
  printf("columns");
  for (int n = 0; wm_sql_column(rows, n, text, sizeof text) >= 0; n++) printf(" %s", text);
  for (int32_t n = 0, len; (len = wm_sql_next(&rows, &v, text, sizeof text)) >= 0; n++) {
    if (n % rows.columns == 0) printf("\nrow");
    if (v.kind == WM_NULL) printf(" null");
    if (v.kind == WM_INTEGER) printf(" %lld", v.integer);
    if (v.kind == WM_REAL) printf(" %g", v.real);
    if (v.kind == WM_TEXT_VALUE) printf(" '%s'", text);
    if (v.kind == WM_BLOB) printf(" %dB", len);
  }

  db.timeout_ms = 1;
  status = wm_sql_run(db, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n", NULL, NULL);
  printf("\nendless %s\n", truth(status == WM_TIMEOUT));
  wm_sql_run((wm_sql){"sql", "other", 1}, "SELECT 1", NULL, NULL);
  printf("denied %s\n", wm_error(text, sizeof text));

  wm_arg_blob(&args, text, sizeof text);
  return wm_sql_run(db, insert, &args, NULL) != WM_EXHAUSTED;  // the buffer is too small
}
