"""A JSON API that keeps notes in the cluster. docs/reference/building-guests.md says how to build it."""

import json
from urllib.parse import unquote

from componentize_py_types import Err, Ok
from wit_world import exports
from wit_world.imports import store
from wit_world.imports.streams import StreamError_Closed
from wit_world.imports.types import (
    Fields, IncomingRequest, Method_Delete, Method_Get, Method_Put, OutgoingBody, OutgoingResponse, ResponseOutparam,
)


class IncomingHandler(exports.IncomingHandler):
    def handle(self, request: IncomingRequest, response_out: ResponseOutparam) -> None:
        try:
            status, value = answer(request)
        except Err as e:  # for example, without a grant
            status, value = 500, {"error": str(e.value)}
        response = OutgoingResponse(Fields.from_list([("content-type", b"application/json")]))
        response.set_status_code(status)
        body = response.body()
        ResponseOutparam.set(response_out, Ok(response))
        text = json.dumps(value, separators=(",", ":")).encode() + b"\n"
        with body.write() as stream:
            for at in range(0, len(text), 4096):  # the most that one call takes
                stream.blocking_write_and_flush(text[at:at + 4096])
        OutgoingBody.finish(body, None)


def answer(request: IncomingRequest) -> tuple[int, object]:
    notes = store.open("default")
    path = (request.path_with_query() or "").partition("?")[0]
    name = unquote(path.removeprefix("/notes").removeprefix("/"))
    if not name:
        return 200, notes.list_keys(None).keys
    match request.method():
        case Method_Get():
            text = notes.get(name)
            if text is None:
                return 404, {"error": f"there is no note {name}"}
            return 200, {"text": text.decode()}
        case Method_Put():
            text = read(request)
            notes.set(name, text)
            return 200, {"text": text.decode()}
        case Method_Delete():
            existed = notes.exists(name)
            notes.delete(name)
            return 200, {"existed": existed}
    return 405, {"error": "use GET, PUT or DELETE"}


def read(request: IncomingRequest) -> bytes:
    text = b""
    with request.consume() as body, body.stream() as stream:
        while True:
            try:
                text += stream.blocking_read(65536)
            except Err as e:
                if isinstance(e.value, StreamError_Closed):
                    return text
                raise
