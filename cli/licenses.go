package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/urfave/cli/v2"
)

// noticesFile is what `make notices` writes.
const noticesFile = "THIRD_PARTY_NOTICES"

const withoutNotices = "wasmatrix is licensed under the Apache License 2.0.\n" +
	"The notices of what it contains are in the file " + noticesFile + ", which is not installed with this binary.\n" +
	"Each release archive has that file, and `make notices` writes it from the source.\n"

func licensesCommand() *cli.Command {
	return &cli.Command{
		Name:      "licenses",
		Usage:     "print third-party licenses and notices",
		ArgsUsage: " ",
		Description: "Prints the file " + noticesFile + " from the binary's directory, or from\n" +
			"../share/wasmatrix. Without that file, it says where to get it.",
		Action: func(c *cli.Context) error {
			text, err := readNotices()
			if err != nil {
				return fmt.Errorf("read the notices: %w", err)
			}
			_, err = c.App.Writer.Write(text)
			return err
		},
	}
}

func readNotices() ([]byte, error) {
	binary, err := os.Executable()
	if err != nil { // a chroot may lack /proc
		binary = os.Args[0]
	}
	if target, err := filepath.EvalSymlinks(binary); err == nil {
		binary = target
	}
	for _, dir := range []string{".", "../share/wasmatrix"} {
		text, err := os.ReadFile(filepath.Join(filepath.Dir(binary), dir, noticesFile)) //nolint:gosec // the user has chosen the binary
		if !errors.Is(err, fs.ErrNotExist) {
			return text, err
		}
	}
	return []byte(withoutNotices), nil
}
