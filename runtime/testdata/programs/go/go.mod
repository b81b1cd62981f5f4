module programs

go 1.27.0

require (
	connectrpc.com/connect v1.21.1
	github.com/wasmatrix/wasmatrix v0.0.0
	google.golang.org/protobuf v1.36.12
)

replace github.com/wasmatrix/wasmatrix => ../../../..
