package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

func logoutCommand() *cli.Command {
	return &cli.Command{
		Name:        "logout",
		Usage:       "forget the last login",
		ArgsUsage:   " ",
		Description: "The token remains valid. To invalidate it, use `wasmatrix token revoke`.",
		Flags:       []cli.Flag{flags.Output()},
		Action:      logout,
	}
}

func logout(cc *cli.Context) error {
	asked, err := flags.JSONAsked(cc)
	if err != nil {
		return err
	}
	path, err := destination.SessionPath()
	if err == nil {
		err = os.Remove(path)
	}
	said := "signed out"
	switch {
	case errors.Is(err, fs.ErrNotExist):
		said = "you were not signed in"
	case err != nil:
		return fmt.Errorf("forget the last login: %w", err)
	}
	if asked {
		return output.JSON(cc.App.Writer, map[string]string{"state": "signed_out"})
	}
	_, err = fmt.Fprintln(cc.App.Writer, said)
	return err
}
