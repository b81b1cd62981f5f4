module example.com/process

go 1.27.0

require (
	github.com/fsnotify/fsnotify v1.10.1
	github.com/mattn/go-sqlite3 v1.14.55
	go.etcd.io/bbolt v1.4.3
	golang.org/x/sys v0.50.0
)
