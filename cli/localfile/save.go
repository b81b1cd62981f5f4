package localfile

import (
	"context"
	"io"
	"os"

	"github.com/wasmatrix/wasmatrix/cli/exit"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Output is a file with data from the cluster that a command writes.
type Output struct {
	*File

	Report   io.Writer // where the command says what it has done
	progress *output.Progress
	Size     uint64
}

// Save calls write with a new file, which appears only if write succeeds. "-" is standard
// output.
func Save(
	ctx context.Context, user output.IO, name string, write func(context.Context, *Output) error,
) (_ *Output, err error) {
	ctx, release := exit.UntilEnded(ctx) // to remove the incomplete file
	defer release()
	o := &Output{Report: user.Out, progress: user.Progress()}
	defer o.progress.End()
	if name == Stdio || isStdout(name) {
		o.File, o.Report = &File{File: os.Stdout, given: name}, user.Err
		if output.ScreenOf(os.Stdout).Terminal {
			return nil, rpc.Errorf(rpc.InvalidRequest, "standard output is a terminal: pipe it into a command, or give a file")
		}
	} else if o.File, err = Create(name); err != nil {
		return nil, err
	}
	defer o.Discard()
	err = write(ctx, o)
	if ended := exit.Of(ctx); ended != nil {
		return nil, ended
	}
	if err != nil {
		return nil, err
	}
	return o, o.Keep()
}

func (o *Output) Write(content []byte) (int, error) {
	n, err := o.File.Write(content)
	o.Size += uint64(n)
	o.progress.Show("saved %s", output.Size(o.Size))
	return n, err
}

// isStdout reports whether a name such as /dev/stdout stands for the pipe that is standard output.
func isStdout(name string) bool {
	file, err := os.Stat(name)
	stdout, stdoutErr := os.Stdout.Stat()
	return err == nil && stdoutErr == nil && os.SameFile(file, stdout) && file.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0
}
