package listeners

import "embed"

// Source has the file that Go programs get.
//
//go:embed choice.go
var Source embed.FS
