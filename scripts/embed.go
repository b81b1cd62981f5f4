package scripts

import _ "embed" // for the script

// Install is the text of install.sh.
//
//go:embed install.sh
var Install string
