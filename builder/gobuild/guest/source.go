package guest

import "embed"

// Source has the files of the packages below this one.
//
//go:embed all:_linux all:_std client mattn modernc ncruces network process remark server sqlite transport
var Source embed.FS
