// Logs a line for each request, and does as little else as a handler can.

#include <unistd.h>
#include <wasmatrix.h>

WM_HTTP_HANDLER {
  static const char line[] = "INFO served the greeting to a visitor of the front page\n";
  write(STDOUT_FILENO, line, sizeof line - 1);
  wm_header header = {0};
  wm_response_begin(200, &header);
  wm_response_write("hello\n", 6);
}
