package spin

import (
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// absentFunctions only return errors. They exist because components in Python and JavaScript import
// all interfaces of their SDK, whether they call them or not.
var absentFunctions = world.Functions{
	"fermyon:spin/mqtt#[static]connection.open":    noMQTT,
	"fermyon:spin/mqtt#[method]connection.publish": noMQTT,
	"spin:mqtt/mqtt#[static]connection.open":       noMQTT,
	"spin:mqtt/mqtt#[method]connection.publish":    noMQTT,
	"fermyon:spin/llm#infer":                       noModels,
	"fermyon:spin/llm#generate-embeddings":         noModels,
}

func noMQTT(c world.Call) {
	setNamed(c.Result().SetCase(abi.Failed), "other").SetText(
		"wasmatrix does not provide Spin's interface for MQTT; use a client library over wasi:sockets")
}

func noModels(c world.Call) {
	setNamed(c.Result().SetCase(abi.Failed), "runtime-error").SetText(
		"wasmatrix does not run language models; send HTTP requests to a server that does")
}
