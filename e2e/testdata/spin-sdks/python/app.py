"""Counts visits in a store and in a database, with the SDK for Spin 4."""

from spin_sdk import http, key_value, sqlite, util, variables


async def query(db: sqlite.Connection, statement: str, *texts: str) -> list[sqlite.RowResult]:
    _, rows, end = await db.execute(statement, [sqlite.Value_Text(text) for text in texts])
    return await util.collect((rows, end))


class HttpHandler(http.Handler):
    async def handle_request(self, request: http.Request) -> http.Response:
        path = request.headers["spin-path-info"]

        with await key_value.open_default() as store:
            await store.set(path, b"seen")
            keys = ",".join(await util.collect(await store.get_keys()))

        with await sqlite.Connection.open_default() as db:
            await query(db, "CREATE TABLE IF NOT EXISTS visits (path TEXT)")
            await query(db, "INSERT INTO visits VALUES (?)", path)
            rows = len(await query(db, "SELECT path FROM visits"))

        greeting = await variables.get("greeting")
        fetched = await http.send(http.Request("GET", await variables.get("upstream"), {}, None))
        text = f"{greeting} keys={keys} rows={rows} fetched={(fetched.body or b'').decode()}"
        return http.Response(200, {}, text.encode())
