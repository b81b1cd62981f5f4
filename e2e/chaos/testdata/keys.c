// Carries out the orders in the body of an HTTP request, on the instance's bucket.
//
//   order:   set KEY VALUE | get KEY | delete KEY | fill KEY
//   answer:  0 VALUE | STATUS MESSAGE
#include <stdio.h>
#include <string.h>

#include <wasmatrix.h>

static char line[20000], answer[20000], ballast[128 << 10];

int main(void) {
  wm_kv kv = {.capability = "kv"};
  printf("Content-Type: text/plain\n\n");
  while (fgets(line, sizeof line, stdin)) {
    const char *verb = strtok(line, " \n"), *key = strtok(NULL, " \n"), *value = strtok(NULL, " \n");
    int status, size = 0;
    if (strcmp(verb, "set") == 0) {
      status = wm_kv_set(kv, key, value, strlen(value));
    } else if (strcmp(verb, "fill") == 0) {
      status = wm_kv_set(kv, key, memset(ballast, 'b', sizeof ballast), sizeof ballast);
    } else if (strcmp(verb, "delete") == 0) {
      status = wm_kv_delete(kv, key);
    } else {
      status = size = wm_kv_get(kv, key, answer, sizeof answer - 1);
    }
    if (status < 0) {
      wm_error(answer, sizeof answer);
      size = strlen(answer);
    }
    if (size >= (int)sizeof answer) size = sizeof answer - 1;
    for (int i = 0; i < size; i++) {
      if (answer[i] == '\n' || answer[i] == 0) answer[i] = ' ';
    }
    printf("%d %.*s\n", status < 0 ? status : 0, size, answer);
  }
}
