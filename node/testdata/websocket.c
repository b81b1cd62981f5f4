// Accepts a WebSocket, and closes it at once.
#include <unistd.h>

#include "wasmatrix.h"

WM_HTTP_HANDLER { write(wm_response_begin(101, NULL), "\x88\x02\x03\xe8", 4); }
