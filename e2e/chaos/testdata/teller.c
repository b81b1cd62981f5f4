// Carries out the orders in the body of an HTTP request, on one connection to the database.
//
//   order:   KIND ID FROM TO AMOUNT PAUSE_MS
//   answer:  STATUS MAY_HAVE_COMMITTED POSITION SUM CHECKSUM MESSAGE
//
// If the URL has a query, the body is SQL for the database with that name.
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <wasmatrix.h>

static wm_sql db = {.capability = "sql"};

static long long id, from, to, amount;
static int pause_ms;

static struct {
  int status, may_have_committed;
  long long position, sum, checksum;
  char message[400];
} answer;

static long long row[3];

// run runs a statement with n integers, unless an earlier one has failed. It reads the first row.
static void run(const char *statement, int n, const long long *values) {
  if (answer.status < 0) return;
  unsigned char buffer[64];
  wm_args args = {.bytes = buffer, .size = sizeof buffer};
  for (int i = 0; i < n; i++) wm_arg_integer(&args, values[i]);
  wm_rows rows;
  wm_value v;
  if ((answer.status = wm_sql_run(db, statement, &args, &rows)) < 0) wm_error(answer.message, sizeof answer.message);
  for (int i = 0; i < 3; i++) row[i] = wm_sql_next(&rows, &v, NULL, 0) < 0 ? 0 : v.integer;
}

static void commit(const char *statement, int n, const long long *values) {
  answer.may_have_committed = answer.status == WM_OK;
  run(statement, n, values);
}

// move computes the new balance in the guest, so that a stale read would lose an update.
static void move(long long account, long long change) {
  run("SELECT balance FROM accounts WHERE number = ?", 1, &account);
  run("UPDATE accounts SET balance = ? WHERE number = ?", 2, (long long[]){row[0] + change, account});
}

#define RECORD(single) "INSERT INTO transfers (id, source, target, amount, single) VALUES (?, ?, ?, ?, " single ") RETURNING position"
#define POSITION "(SELECT coalesce(max(position), 0) FROM transfers)"

static void transfer(const char *begin) {
  run(begin, 0, NULL);
  move(from, -amount);
  poll(NULL, 0, pause_ms);
  move(to, amount);
  run(RECORD("0"), 4, (long long[]){id, from, to, amount});
  answer.position = row[0];
}

// add adds the accounts that meet a condition to the answer.
static void add(const char *condition) {
  char statement[256];
  snprintf(statement, sizeof statement, "SELECT " POSITION ", sum(balance), sum(number * balance) FROM accounts WHERE %s", condition);
  run(statement, 0, NULL);
  answer.position = row[0], answer.sum += row[1], answer.checksum += row[2];
}

static void carry_out(const char *kind) {
  if (strcmp(kind, "single") == 0) {
    commit(RECORD("1"), 4, (long long[]){id, from, to, amount});
    answer.position = row[0];
  } else if (strcmp(kind, "immediate") == 0 || strcmp(kind, "deferred") == 0) {
    transfer(kind[0] == 'i' ? "BEGIN IMMEDIATE" : "BEGIN");
    commit("COMMIT", 0, NULL);
  } else if (strcmp(kind, "abandoned") == 0) {
    transfer("BEGIN IMMEDIATE");
    if (id % 2) wm_sql_close(db);
  } else if (strcmp(kind, "read") == 0) {
    add("true");
  } else {
    run("BEGIN", 0, NULL);
    add("number % 2 = 0");
    poll(NULL, 0, pause_ms);
    add("number % 2 = 1");
  }
  if (wm_sql_in_transaction(db) && wm_sql_run(db, "ROLLBACK", NULL, NULL) < 0) wm_sql_close(db);
}

static void print_answer(void) {
  for (char *c = answer.message; (c = strchr(c, '\n'));) *c = ' ';
  printf("%d %d %lld %lld %lld %s\n", answer.status, answer.may_have_committed, answer.position, answer.sum, answer.checksum, answer.message);
  memset(&answer, 0, sizeof answer);
}

static int number(void) { return atoi(strtok(NULL, " ")); }

int main(void) {
  printf("Content-Type: text/plain\n\n");
  const char *database = getenv("QUERY_STRING");
  if (database && *database) {
    static char text[4096];
    fread(text, 1, sizeof text - 1, stdin);
    db.database = database;
    run(text, 0, NULL);
    print_answer();
    return 0;
  }
  for (char line[128]; fgets(line, sizeof line, stdin); print_answer()) {
    const char *kind = strtok(line, " ");
    id = number(), from = number(), to = number(), amount = number(), pause_ms = number();
    carry_out(kind);
  }
}
