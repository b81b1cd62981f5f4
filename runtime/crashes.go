package runtime

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// maxCrashes is how often the compiler, or the node while it compiles, may crash on a module.
const maxCrashes = 2

// crashes remembers on disk which modules crashed the compiler, so that a restarted node doesn't
// try them forever. The files are deleted after a month, like old compiled code.
type crashes struct {
	dir     string
	program string // identifies this build: another one may succeed
}

// crash is the content of a file.
type crash struct {
	Program string `json:"program"`
	Times   int    `json:"times"`
	Why     string `json:"why"`
}

func openCrashes(dir string) (crashes, error) {
	if !hasCompiler {
		return crashes{}, nil
	}
	program, err := identifyProgram()
	return crashes{dir, program}, err
}

func (c crashes) path(hash string) string {
	return filepath.Join(c.dir, strings.TrimPrefix(hash, "sha256:")+".crashes")
}

// check returns an [*InvalidModuleError] if there were too many crashes.
func (c crashes) check(hash string) error {
	if before := c.read(hash); before.Times >= maxCrashes {
		return invalid("compiling the module has failed %d times on this node (%s): change the module, or delete %s to try again",
			before.Times, before.Why, c.path(hash))
	}
	return nil
}

// begin counts a crash in advance, in case the node crashes, too. It returns an
// [*InvalidModuleError] if there were too many.
func (c crashes) begin(hash string) error {
	if err := c.check(hash); err != nil {
		return err
	}
	return c.count(hash, errNodeStopped)
}

var errNodeStopped = errors.New("the node stopped while it compiled the module")

// count counts a crash.
func (c crashes) count(hash string, why error) error {
	return c.write(hash, crash{c.program, c.read(hash).Times + 1, why.Error()})
}

// explain records why the compiler crashed.
func (c crashes) explain(hash string, why error) error {
	last := c.read(hash)
	last.Why = why.Error()
	return c.write(hash, last)
}

// forget is called if the compiler didn't crash.
func (c crashes) forget(hash string) error {
	if err := os.Remove(c.path(hash)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// read returns the crashes of this build. A missing or damaged file counts as none.
func (c crashes) read(hash string) (last crash) {
	raw, err := os.ReadFile(c.path(hash))
	if err != nil || json.Unmarshal(raw, &last) != nil || last.Program != c.program {
		return crash{Program: c.program}
	}
	return last
}

func (c crashes) write(hash string, last crash) error {
	raw, err := json.Marshal(last)
	if err == nil {
		err = errors.Join(os.MkdirAll(c.dir, 0o700), os.WriteFile(c.path(hash), raw, 0o600)) // the cache may have been deleted
	}
	if err != nil {
		return fmt.Errorf("prepare to compile the module: %w", err)
	}
	return nil
}
