"""Answers HTTP requests with the length of a value that it has stored in Redis."""

import encodings.idna  # socket imports it when it is too late for the component
import os

import redis
from componentize_py_types import Ok
from wit_world.imports.types import Fields, OutgoingBody, OutgoingResponse, ResponseOutparam


class IncomingHandler:
    def handle(self, request, response_out):
        client = redis.Redis.from_url(os.environ["REDIS"])
        client.set("python", "ab" * 500_000)
        response = OutgoingResponse(Fields())
        body = response.body()
        ResponseOutparam.set(response_out, Ok(response))
        with body.write() as stream:
            stream.blocking_write_and_flush(f"redis-py {len(client.get('python'))}".encode())
        OutgoingBody.finish(body, None)
