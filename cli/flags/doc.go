// Package flags reads flags as people write them, on the command line, in environment variables and
// in files.
//
// [Tidy] rewrites a command line into the form that urfave/cli expects, and explains wrong flags. A
// [Value], such as [Duration] or [Whole], accepts the same spellings from all sources. [Env] names
// the variable of a flag.
//
// Each command declares its own flags. Only --output and --quiet, which many commands have, are
// here. Tidy knows by name which commands pass words on to a guest.
package flags
