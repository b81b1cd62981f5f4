package preview2

import (
	"fmt"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// maxLog limits the context and the message of a log entry.
const maxLog = 64 << 10

var levels = []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "CRITICAL"}

// Configuration is the guest's variables, and logs go to stderr.
var configFunctions = world.Functions{
	"wasi:config/store#get": func(c world.Call) {
		name := c.Arg(0).Text(maxLog)
		for _, variable := range c.Variables() {
			if variable[0] == name {
				c.Result().SetCase(abi.OK).SetCase(abi.Some).SetText(variable[1])
				return
			}
		}
		c.Result().SetCase(abi.OK).SetCase(abi.None)
	},
	"wasi:config/store#get-all": func(c world.Call) { world.SetPairs(c.Result().SetCase(abi.OK), c.Variables()) },

	"wasi:logging/logging#log": func(c world.Call) {
		level, _ := c.Arg(0).Case()
		topic, message := c.Arg(1).Text(maxLog), c.Arg(2).Text(maxLog)
		if topic != "" {
			message = topic + ": " + message
		}
		if c.Stderr != nil {
			line := fmt.Sprintf("%s %s\n", levels[level], strings.TrimRight(message, "\n"))
			_, _ = c.Stderr.Write([]byte(line)) // the interface has no errors
		}
	},
}
