package client

import (
	"context"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestCommandsPrintEachNoteOnceUnlessTheyFollow(t *testing.T) {
	for flag, want := range map[string]string{
		"--follow=false": "note: a\nnote: b\n",
		"--follow":       "note: a\nnote: b\nnote: a\n",
	} {
		var notes strings.Builder
		app := &cli.App{ErrWriter: &notes, Flags: Flags(&cli.BoolFlag{Name: "follow"})}
		app.Action = Action(func(_ context.Context, c *Client) error {
			c.IO.Note("a")
			c.IO.Note("b")
			c.IO.Remark("%s", "a")
			return nil
		})
		if err := app.Run([]string{"wasmatrix", "--addr", "127.0.0.1", flag}); err != nil || notes.String() != want {
			t.Errorf("%s: got %q and %v, want %q", flag, notes.String(), err, want)
		}
	}
}
