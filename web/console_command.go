package web

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// An action with several steps is not written twice: the console runs its command, with the token
// of the user. Text from a form follows -- or =, and never stands where a command takes a file.

// maxCommands limits how many run at once.
const maxCommands = 8

// command runs a command, and returns what it has noted.
func (v *visit) command(ctx context.Context, input string, output io.Writer, args ...string) (string, error) {
	select {
	case v.s.commands <- struct{}{}:
		defer func() { <-v.s.commands }()
	default:
		return "", rpc.Errorf(rpc.ResourceExhausted, "this node runs %d actions of the console; try again in a moment", maxCommands)
	}
	var notes strings.Builder
	cmd := v.s.cfg.Console.Command(ctx, v.token, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), cmp.Or(output, io.Writer(&notes)), &notes
	err := cmd.Run()
	if err == nil {
		return notes.String(), nil
	}
	var failed api.Error
	if json.Unmarshal([]byte(notes.String()), &failed) != nil {
		failed.Message = strings.Join(strings.Fields(notes.String()), " ")
	}
	return "", rpc.Errorf(rpc.InvalidRequest, "%s", cmp.Or(failed.Message, err.Error()))
}

// change runs a command to its end, even if the browser leaves, and returns all its output.
func (v *visit) change(input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(v.s.ending, commandTimeout)
	defer cancel()
	return v.command(ctx, input, nil, args...)
}
