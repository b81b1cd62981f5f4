"""Uses the three databases through Spin's SDK."""

from spin_sdk import http, mysql, postgres, sqlite, util


class HttpHandler(http.Handler):
    async def handle_request(self, request):
        with await sqlite.Connection.open_default() as db:
            _, *rows = await db.execute("SELECT ? + 1", [sqlite.Value_Integer(1)])
            found = (await util.collect(rows))[0].values
        for server, provider in (postgres, "sql2"), (mysql, "sql22"):
            with await server.Connection.open(provider) as db:
                _, *rows = await db.query("SELECT concat('a', 'b')", [])
                found += (await util.collect(rows))[0]
        return http.Response(200, {}, " ".join(str(v.value) for v in found).encode())
