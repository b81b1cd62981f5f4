package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/cli/client"
)

func TestScriptGoesOnOnlyAfterNotesOrWithYes(t *testing.T) {
	note, first, second := caution{"a note", noted}, caution{"one harm", required}, caution{"another harm", required}
	for _, c := range []struct {
		flags    string
		cautions []caution
		want     string
	}{
		{"", []caution{note}, "<nil>"},
		{"", []caution{first, note, second}, "one harm\nanother harm. Nothing was changed; --yes deploys anyway"},
		{"--yes", []caution{first, note, second}, "<nil>"},
	} {
		var said strings.Builder
		r := &Resolved{source: &Source{File: &appfile.File{}}}
		app := &cli.App{ErrWriter: &said, Flags: []cli.Flag{&cli.BoolFlag{Name: "yes"}}, Action: func(cc *cli.Context) error {
			_, err := r.confirm(t.Context(), client.New(cc), c.cautions)
			return err
		}}
		err := app.Run(strings.Fields("deploy " + c.flags))
		if !strings.Contains(fmt.Sprint(err), c.want) || !strings.Contains(said.String(), note.text) {
			t.Errorf("%+v: got %v after %q", c, err, &said)
		}
	}
}
