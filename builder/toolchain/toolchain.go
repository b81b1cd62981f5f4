package toolchain

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// sources says where to get each program.
var sources = map[string]string{
	"go":      "get Go from https://go.dev/dl",
	"cargo":   "get Rust from https://rustup.rs",
	"cc":      "Rust needs it to link; install the package gcc, or on macOS run `xcode-select --install`",
	"python3": "get Python 3.15 or later from your package manager or https://www.python.org/downloads",
	"npm":     "get Node.js from https://nodejs.org",
	"npx":     "get Node.js from https://nodejs.org",
}

// CForWASI stands in a script for the C compiler that crates such as rusqlite run.
const CForWASI = "clang --target=wasm32-wasip2"

var (
	separator  = regexp.MustCompile(`[\n;&|()]`)
	assignment = regexp.MustCompile(`^\w+=`)
	rustTarget = regexp.MustCompile(`--target[= ](wasm32-[\w-]+)`)
)

// Missing returns a sentence for each tool that a shell script needs and this machine lacks. The
// script would run in dir, which can select a version of a tool.
func Missing(ctx context.Context, dir, script string) (advice []string) {
	for _, command := range separator.Split(script, -1) {
		words := slices.DeleteFunc(strings.Fields(command), assignment.MatchString)
		if len(words) == 0 {
			continue
		}
		for _, lack := range lacks(ctx, dir, words[0], strings.Join(words[1:], " ")) {
			if lack != "" && !slices.Contains(advice, lack) && ctx.Err() == nil {
				advice = append(advice, lack)
			}
		}
	}
	return advice
}

// lacks checks what one command needs. The result is "" for each check that passes.
func lacks(ctx context.Context, dir, program, args string) []string {
	all := []string{lacksProgram(program)}
	switch target := rustTarget.FindStringSubmatch(args); {
	case program == "cargo" && target != nil:
		all = append(all, lacksTarget(ctx, dir, target[1]), lacksProgram("cc"))
	case program+" "+args == CForWASI:
		all = append(all, lacksCForWASI(ctx, dir))
	case program == "python3" && strings.HasPrefix(args, "-m venv") && installed(program):
		all = append(all, lacksVenv(ctx, dir))
	}
	return all
}

func lacksProgram(name string) string {
	if sources[name] == "" || installed(name) {
		return ""
	}
	return fmt.Sprintf("%s is not installed, or not in PATH: %s", name, sources[name])
}

func lacksTarget(ctx context.Context, dir, target string) string {
	if libraries, err := ask(ctx, dir, "rustc", "--print", "target-libdir", "--target", target); err == nil {
		if _, err := os.Stat(libraries); err == nil {
			return ""
		}
	}
	first := ""
	if installed("cargo") && !installed("rustup") { // the Rust of a distribution
		first = sources["cargo"] + ", and "
	}
	return fmt.Sprintf("Rust's target %s is not installed: %srun `rustup target add %[1]s`", target, first)
}

func lacksCForWASI(ctx context.Context, dir string) string {
	for _, name := range []string{"CC_wasm32_wasip2", "CC_wasm32-wasip2", "TARGET_CC", "WASI_SYSROOT", "WASI_SDK_PATH"} {
		if os.Getenv(name) != "" {
			return ""
		}
	}
	_, err := ask(ctx, dir, "clang", "--target=wasm32-wasip2", "-isystem", DebianHeaders,
		"-include", "stdio.h", "-E", "-xc", os.DevNull)
	if err == nil {
		return ""
	}
	return "the build needs a C compiler for WASI: on Debian and Ubuntu, install the packages clang and wasi-libc; " +
		"elsewhere, unpack https://github.com/WebAssembly/wasi-sdk, and set CC_wasm32_wasip2 to its bin/clang"
}

// DebianHeaders is the directory in which Debian and Ubuntu have the C headers for WASI.
const DebianHeaders = "/usr/include/wasm32-wasi"

// RustVersion returns the minor version of the compiler that a directory selects, such as 95, or 0
// if there is none.
func RustVersion(ctx context.Context, dir string) (minor int) {
	if version, err := ask(ctx, dir, "rustc", "--version"); err == nil {
		_, _ = fmt.Sscanf(version, "rustc 1.%d", &minor) // it stays 0
	}
	return minor
}

func lacksVenv(ctx context.Context, dir string) string {
	if _, err := ask(ctx, dir, "python3", "-c", "import sys; sys.exit(sys.version_info < (3, 10))"); err != nil {
		return "python3 is too old, or doesn't start: " + sources["python3"]
	}
	if _, err := ask(ctx, dir, "python3", "-c", "import ensurepip, venv"); err != nil {
		return "python3 can't create virtual environments: on Debian and Ubuntu, install the package python3-venv"
	}
	return ""
}

func installed(program string) bool {
	_, err := exec.LookPath(program)
	return err == nil
}

// ask runs a program, and returns its output.
func ask(ctx context.Context, dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...) //nolint:gosec // callers name the program, and no shell runs
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "RUSTUP_AUTO_INSTALL=0") // a question must not start a download
	out, err := cmd.Output()
	return strings.TrimSpace(string(out)), err
}
