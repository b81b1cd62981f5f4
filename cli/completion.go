package cli

import (
	"io"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/completion"
)

func completionCommand() *cli.Command {
	script := func(shell, script, help string) *cli.Command {
		return &cli.Command{
			Name:        shell,
			Usage:       "print the completion script for " + shell,
			ArgsUsage:   " ",
			Description: help,
			Action: func(c *cli.Context) error {
				_, err := io.WriteString(c.App.Writer, script)
				return err
			},
		}
	}
	return &cli.Command{
		Name:      "completion",
		Usage:     "print a shell completion script",
		ArgsUsage: "SHELL",
		Subcommands: []*cli.Command{
			script("bash", completion.Bash, "To load completions in the current shell:\n\n"+
				"    source <(wasmatrix completion bash)\n\n"+
				"To load them in every new shell, add that line to ~/.bashrc.\n\n"+
				"To install them for all users:\n\n"+
				"    wasmatrix completion bash >/usr/share/bash-completion/completions/wasmatrix\n\n"+completionHelp),
			script("zsh", completion.Zsh, "To load completions in the current shell:\n\n"+
				"    source <(wasmatrix completion zsh)\n\n"+
				"To load them in every new shell, add that line to ~/.zshrc, below compinit.\n\n"+
				"To install them for all users:\n\n"+
				"    wasmatrix completion zsh >/usr/share/zsh/vendor-completions/_wasmatrix\n\n"+completionHelp),
			script("fish", completion.Fish, "To load completions in the current shell:\n\n"+
				"    wasmatrix completion fish | source\n\n"+
				"To load them in every new shell:\n\n"+
				"    wasmatrix completion fish >~/.config/fish/completions/wasmatrix.fish\n\n"+
				"To install them for all users:\n\n"+
				"    wasmatrix completion fish >/usr/share/fish/vendor_completions.d/wasmatrix.fish\n\n"+completionHelp),
		},
	}
}

const completionHelp = "The script completes commands, flags and file names. It also asks the node\n" +
	"at --addr or $WASMATRIX_ADDR for the names and ids of instances, nodes,\n" +
	"modules and providers, and waits at most one second for the answer."

// completeCommand is the hidden command that the scripts call with the words up to the cursor.
func completeCommand() *cli.Command {
	return &cli.Command{
		Name:            "__complete",
		Hidden:          true,
		SkipFlagParsing: true, // the flags belong to the command line that is being completed
		Action:          completion.Propose,
	}
}
