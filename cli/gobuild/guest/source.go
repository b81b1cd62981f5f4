package guest

import "embed"

// Source has the files of the packages below this one.
//
//go:embed client mattn modernc ncruces network server sqlite
var Source embed.FS
