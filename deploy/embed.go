package deploy

import _ "embed" // for the unit

// Unit is the systemd unit of a node.
//
//go:embed systemd/wasmatrix.service
var Unit string
