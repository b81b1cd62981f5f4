// Creates a table in its own database.
#include <wasmatrix.h>

int main(void) {
  int32_t status;
  do status = wm_sql_run((wm_sql){.capability = "sql"}, "CREATE TABLE IF NOT EXISTS t(v)", NULL, NULL);
  while (status == WM_UNAVAILABLE);
  return status < 0;
}
