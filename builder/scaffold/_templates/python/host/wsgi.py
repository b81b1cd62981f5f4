"""Passes the cluster's HTTP requests to Flask, or to any other WSGI application."""

import encodings.idna  # noqa: F401 (Flask loads it by name, which works only during the build)
import io
import sys
from typing import Any
from urllib.parse import unquote

from componentize_py_types import Err, Ok
from werkzeug.http import is_hop_by_hop_header
from werkzeug.test import run_wsgi_app
from wit_world.imports import streams, types

MAX_WRITE = 4096  # bytes in one call


def serve(application: Any) -> type:
    """Returns the class that the build needs as IncomingHandler."""

    class IncomingHandler:
        def handle(self, request: types.IncomingRequest, out: types.ResponseOutparam) -> None:
            parts, status, headers = run_wsgi_app(application, environ(request))
            fields = [(k, v.encode("latin-1")) for k, v in headers if not is_hop_by_hop_header(k)]
            response = types.OutgoingResponse(types.Fields.from_list(fields))
            response.set_status_code(int(status[:3]))
            body = response.body()
            types.ResponseOutparam.set(out, Ok(response))
            try:
                with body.write() as stream:
                    for part in parts:
                        for at in range(0, len(part), MAX_WRITE):
                            stream.blocking_write_and_flush(part[at : at + MAX_WRITE])
            finally:
                if hasattr(parts, "close"):
                    parts.close()
            types.OutgoingBody.finish(body, None)

    return IncomingHandler


def environ(request: types.IncomingRequest) -> dict[str, Any]:
    """Describes a request as WSGI does."""
    method = request.method()
    path, _, query = (request.path_with_query() or "/").partition("?")
    found: dict[str, Any] = {}
    for name, value in request.headers().entries():
        key = name.upper().replace("-", "_")
        key = key if key in ("CONTENT_TYPE", "CONTENT_LENGTH") else f"HTTP_{key}"
        earlier = found[key] + ("; " if key == "HTTP_COOKIE" else ",") if key in found else ""
        found[key] = earlier + value.decode("latin-1")
    return found | {
        "REQUEST_METHOD": getattr(method, "value", type(method).__name__.split("_")[1].upper()),
        "SCRIPT_NAME": "",
        "PATH_INFO": unquote(path, "latin-1"),
        "QUERY_STRING": query,
        "HTTP_HOST": request.authority() or "",
        "SERVER_NAME": "",
        "SERVER_PORT": "",
        "SERVER_PROTOCOL": "HTTP/1.1",
        "wsgi.version": (1, 0),
        "wsgi.url_scheme": "https" if isinstance(request.scheme(), types.Scheme_Https) else "http",
        "wsgi.input": io.BufferedReader(Body(request)),
        "wsgi.input_terminated": True,  # so a body needs no Content-Length
        "wsgi.errors": sys.stderr,
        "wsgi.multithread": False,
        "wsgi.multiprocess": True,
        "wsgi.run_once": False,
    }


class Body(io.RawIOBase):
    """Reads the body of a request."""

    def __init__(self, request: types.IncomingRequest) -> None:
        self.request = request  # must outlive its body
        self.body = request.consume()
        self.stream = self.body.stream()

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        try:
            part = self.stream.blocking_read(len(buffer))
        except Err as e:
            if isinstance(e.value, streams.StreamError_Closed):
                return 0
            raise OSError("the body of the request is incomplete") from None
        buffer[: len(part)] = part
        return len(part)

    def close(self) -> None:
        if not self.closed:
            self.stream.__exit__(None, None, None)
            self.body.__exit__(None, None, None)
        super().close()
