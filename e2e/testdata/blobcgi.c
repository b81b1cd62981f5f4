// Answers with the blob whose key is the query, as a CGI program without an SDK.
#include <stdio.h>
#include <stdlib.h>

int main(void) {
  printf("Wasmatrix-Blob: token=%s&key=%s\n\ndiscarded", getenv("WASMATRIX_BLOB_TOKEN"), getenv("QUERY_STRING"));
  return 0;
}
