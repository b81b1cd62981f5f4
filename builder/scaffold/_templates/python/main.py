"""The entry point in the cluster. The build imports this module, and so runs it once."""

from host import sql, wsgi
from notes import create_app

IncomingHandler = wsgi.serve(create_app(sql.query))
