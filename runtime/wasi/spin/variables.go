package spin

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

var variableFunctions = world.Functions{
	"fermyon:spin/variables#get":   getVariable,
	"spin:variables/variables#get": getVariable,
}

var variableName = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)

// getVariable ignores the case of names, because those in an environment are usually upper case.
func getVariable(c world.Call) {
	name := c.Arg(0).Text(world.MaxText)
	if !variableName.MatchString(name) {
		setNamed(c.Result().SetCase(abi.Failed), "invalid-name").SetText(
			fmt.Sprintf("invalid variable %.64q; want a lower-case letter, and then such letters, digits or _", name))
		return
	}
	for _, variable := range c.Variables() {
		if strings.EqualFold(variable[0], name) {
			c.Result().SetCase(abi.OK).SetText(variable[1])
			return
		}
	}
	where := "add it to the component's variables in spin.toml"
	if c.App == nil {
		where = "set it with --env or --secret"
	}
	setNamed(c.Result().SetCase(abi.Failed), "undefined").SetText(fmt.Sprintf("there is no variable %.64q; %s", name, where))
}
