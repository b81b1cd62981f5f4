module websockets

go 1.27.0

require (
	github.com/coder/websocket v1.8.17
	github.com/gorilla/websocket v1.5.3
	github.com/wasmatrix/wasmatrix v0.0.0
)

replace github.com/wasmatrix/wasmatrix => ../../..
