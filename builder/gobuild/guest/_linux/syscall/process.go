package syscall

import "internal/byteorder"

// WasmatrixProgram is the first argument, and WasmatrixSignal reports whether the program handles
// or ignores a signal that it gets.
var (
	WasmatrixProgram string
	WasmatrixSignal  = func(Signal) bool { return false }
)

func WasmatrixExecutable() string { return joinPath("/", WasmatrixProgram) }

// WasmatrixIsProgram reports whether a path names the running program.
func WasmatrixIsProgram(path string) bool {
	return path != "" && (path == WasmatrixProgram || absolute(path) == WasmatrixExecutable() || path == "/proc/self/exe")
}

const WasmatrixNoPrograms = "a process of wasmatrix can't run other programs"

// Exec asks the node to end the process, and to start it again.
func Exec(path string, args, env []string) error {
	if !WasmatrixIsProgram(path) {
		return refuse(ENOSYS, WasmatrixNoPrograms)
	}
	if len(args) == 0 {
		args = []string{WasmatrixProgram}
	}
	b := byteorder.LEAppendUint32(nil, uint32(len(args)))
	for _, texts := range [][]string{args, env, {"PWD=" + cwd}} { // Go starts in that directory
		for _, text := range texts {
			ended, err := ByteSliceFromString(text)
			if err != nil {
				return err
			}
			b = append(b, ended...)
		}
	}
	if err := askNode(rootDescriptor, requestRestart, b); err != nil {
		return err
	}
	select {}
}

func StartProcess(string, []string, *ProcAttr) (pid int, handle uintptr, err error) {
	return 0, 0, refuse(ENOSYS, WasmatrixNoPrograms)
}

func ForkExec(string, []string, *ProcAttr) (pid int, err error) {
	return 0, refuse(ENOSYS, WasmatrixNoPrograms)
}

func Kill(pid int, signal Signal) error {
	switch {
	case pid != 0 && pid != Getpid() && pid != -Getpid():
		return ESRCH
	case signal == SIGSTOP:
		return refuse(EPERM, "a process can't stop itself with SIGSTOP")
	case signal == 0 || signal != SIGKILL && WasmatrixSignal(signal):
		return nil
	}
	switch signal {
	case SIGHUP, SIGINT, SIGQUIT, SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGKILL, SIGSEGV, SIGTERM, SIGSYS:
		return wasiKill(0, signal)
	}
	return nil // Go programs ignore the others
}

const RLIMIT_NOFILE = 7 // as in package unix

var openFiles = Rlimit{Cur: 4096, Max: 4096}

func Getrlimit(resource int, limit *Rlimit) error {
	if resource != RLIMIT_NOFILE {
		return ENOSYS
	}
	*limit = openFiles
	return nil
}

// Setrlimit lets servers raise their limit to the maximum, where it is already.
func Setrlimit(resource int, limit *Rlimit) error {
	if resource != RLIMIT_NOFILE || *limit != openFiles {
		return EPERM
	}
	return nil
}
