package dockerfile

import (
	"maps"
	"slices"
)

// Command is a simple command of a shell script.
type Command struct {
	Args []string
	Dir  string
	Env  map[string]string
	// Conditional says that it may not run, or runs beside other commands.
	Conditional bool
}

// Commands lists what a script would run if this command started it. The list has no commands such
// as echo, and no wrappers such as exec.
func (c Command) Commands(script string, params []string) (all []Command, _ error) {
	env := variables{}
	maps.Copy(env, c.Env)
	calls, err := callsOf(script, call{dir: c.Dir, env: env}, params)
	for _, one := range calls {
		if one = unwrap(one); one.args[0] == "mkdir" || !slices.Contains(harmless, one.args[0]) {
			all = append(all, Command{one.args, one.dir, one.env, one.conditional || c.Conditional})
		}
	}
	return all, err
}
