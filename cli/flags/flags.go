package flags

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/usage"
)

// Find returns the flag with a name or an alias, or nil.
func Find(flags []cli.Flag, name string) cli.Flag {
	n := slices.IndexFunc(flags, func(f cli.Flag) bool { return slices.Contains(f.Names(), name) })
	if n < 0 {
		return nil
	}
	return flags[n]
}

// ValueName returns the placeholder for a flag's value in its help text, such as FILE.
func ValueName(f cli.Flag) string {
	if doc, ok := f.(cli.DocGenerationFlag); ok {
		if _, rest, found := strings.Cut(doc.GetUsage(), "`"); found {
			name, _, _ := strings.Cut(rest, "`")
			return name
		}
	}
	return ""
}

// TakesValue reports whether a value follows a flag.
func TakesValue(f cli.Flag) bool {
	doc, ok := f.(cli.DocGenerationFlag)
	return ok && doc.TakesValue()
}

// Repeatable reports whether a flag may be given several times.
func Repeatable(f cli.Flag) bool {
	_, many := f.(*cli.StringSliceFlag)
	return many
}

// EnvName returns the environment variable of a flag.
func EnvName(flag string) string {
	return "WASMATRIX_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Env returns the environment variable of a flag, as a list for its field EnvVars.
func Env(flag string) []string { return []string{EnvName(flag)} }

// IgnoreVariable keeps the library from reading the variable of a flag. The environment stays as it
// is, because app files and their build commands read it, too.
func IgnoreVariable(f cli.Flag) {
	if f, ok := f.(cli.DocGenerationFlag); ok {
		clear(f.GetEnvVars())
	}
}

// Output returns the flag --output.
func Output() cli.Flag {
	return &cli.StringFlag{
		Name: "output", Aliases: []string{"o"}, Value: "table", EnvVars: Env("output"),
		Usage: "output `FORMAT`: table or json",
	}
}

// csvUsage is the help of --output for commands that also print CSV.
const csvUsage = "output `FORMAT`: table, json or csv"

// WithCSV lets --output, which must be among the flags, accept csv.
func WithCSV(all []cli.Flag) []cli.Flag {
	Find(all, "output").(*cli.StringFlag).Usage = csvUsage
	return all
}

// ChoicesOf returns the values of a flag that accepts only a few, or nil.
func ChoicesOf(f cli.Flag) []string {
	few := Choices[f.Names()[0]]
	if text, ok := f.(*cli.StringFlag); ok && text.Usage == csvUsage {
		return append(slices.Clip(few), "csv")
	} else if ValueName(f) == "TEXT" { // --status of logs is that of HTTP
		return nil
	}
	return few
}

// JSONAsked reports whether --output asks for JSON. It returns an error for a format that the
// command doesn't have.
func JSONAsked(c *cli.Context) (bool, error) {
	format, formats := c.String("output"), Choices["output"]
	if f := Find(c.Command.Flags, "output"); f != nil {
		formats = ChoicesOf(f)
	}
	if last := len(formats) - 1; format != "" && !slices.Contains(formats, format) { // empty if the environment variable is
		return false, usage.Errorf(c, "--output %q: must be %s or %s", format, strings.Join(formats[:last], ", "), formats[last])
	}
	return format == "json", nil
}

// IDs returns the flag of lists that print only ids, for other commands to use.
func IDs() cli.Flag {
	return &cli.BoolFlag{
		Name: "quiet", Aliases: []string{"q"}, Usage: "print only ids, one per line",
	}
}
