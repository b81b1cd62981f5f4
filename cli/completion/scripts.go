package completion

import _ "embed"

// The scripts call `wasmatrix __complete` for suggestions, so they don't depend on the set of
// commands.
var (
	//go:embed wasmatrix.bash
	Bash string
	//go:embed wasmatrix.zsh
	Zsh string
	//go:embed wasmatrix.fish
	Fish string
)
