"""Passes questions on to the API of a language model, and streams the answers.

docs/reference/building-guests.md says how to build it.
"""

import os

import httpx
from flask import Flask, request

import wasi_http

app = Flask(__name__)
IncomingHandler = wasi_http.serve(app)


@app.post("/chat")
def chat():
    question = request.get_json(force=True)["question"]  # force: without the header Content-Type
    api = httpx.Client(transport=wasi_http.Transport(), timeout=60)
    answer = api.send(stream=True, request=api.build_request(
        "POST",
        os.environ["API_URL"],
        headers={"Authorization": f"Bearer {os.environ['API_KEY']}"},
        json={"model": os.environ["MODEL"], "stream": True, "messages": [{"role": "user", "content": question}]},
    ))
    return answer.iter_bytes(), answer.status_code, {"Content-Type": answer.headers["Content-Type"]}
