// An ordinary Go project with an old version of the language. Its drivers are never downloaded.
module example.com/board

go 1.20

require (
	github.com/mattn/go-sqlite3 v1.14.32
	github.com/ncruces/go-sqlite3 v0.30.0
	modernc.org/sqlite v1.40.0
)
