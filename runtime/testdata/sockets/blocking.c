// Talks to a server that returns all that it receives, with the blocking calls of POSIX.
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "wasmatrix.h"

int main(int argc, char **argv) {
  int fd = wasmatrix_tcp_connect(WM_TEXT("tcp"), WM_TEXT(argv[1]));
  if (fd < 0 || write(fd, "one ", 4) != 4 || send(fd, "two", 3, 0) != 3 || shutdown(fd, SHUT_WR) != 0) {
    perror("send");
    return 1;
  }
  char byte;
  int n;
  while ((n = recv(fd, &byte, 1, 0)) == 1) putchar(byte);
  if (n < 0) perror("receive");
  return close(fd);
}
