// Package output formats text for terminals, pipes and programs: tables, lists of fields, JSON,
// sizes, times, notes and progress lines.
//
// [IO] holds the streams of a command, and whether the user wants JSON. A [Screen] knows the width
// and the colors of one stream. Tables adapt to a terminal, and are complete in a pipe. Text from
// guests and nodes must pass through [Clean]; tables, fields and notes do that themselves.
//
// The package knows no instances or nodes, only the colors of their states. Package view decides
// what their tables contain.
package output
