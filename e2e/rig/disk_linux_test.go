//go:build all

package rig

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

func TestDiskKeepsWhatARealFileHadAtItsLastSync(t *testing.T) {
	d := mountDisk(t, t.TempDir())
	random, model := rand.New(rand.NewPCG(1, 0)), openFile(t, t.TempDir(), "file")
	for range 20 {
		f := openFile(t, d.path, "file")
		for range 10 {
			at, data := random.Int64N(30000), bytes.Repeat([]byte{byte(random.Int())}, 1+random.IntN(10000))
			do := []func(*os.File) error{
				(*os.File).Sync,
				func(f *os.File) error { return f.Truncate(at) },
				func(f *os.File) error { return writeAt(f, string(data), at) },
				func(f *os.File) error {
					return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at, int64(len(data)))
				},
			}[random.IntN(4)]
			succeed(t, do(f), do(model))
		}
		succeed(t, f.Sync(), atomicfile.SyncPath(d.path), os.WriteFile(f.Name(), []byte("unsynced"), 0o600))
		succeed(t, Want("the new content", readFile(f.Name()), "unsynced"))
		d.LosePower(0)
		succeed(t, Want("equality of the files", readFile(f.Name()) == readFile(model.Name()), true))
	}
}

func TestDegradedDiskDelaysOrFailsOnlyOneKindOfCall(t *testing.T) {
	d := mountDisk(t, t.TempDir())
	f := openFile(t, d.path, "file")
	calls := map[DiskCall]func() error{
		DiskWrites: func() error { return writeAt(f, "a", 0) },
		DiskSyncs:  f.Sync,
		DiskReads: func() error {
			d.DropCaches()
			_, err := f.ReadAt([]byte{0}, 0)
			return err
		},
	}
	succeed(t, calls[DiskWrites]())
	const delay = 120 * time.Millisecond
	for degraded := range calls {
		d.Degrade(degraded, delay, 100)
		for kind, call := range calls {
			began := time.Now()
			err := call()
			if errors.Is(err, syscall.EIO) != (kind == degraded) || kind == degraded && time.Since(began) < delay {
				t.Errorf("with degraded %s, %s return %v after %s", degraded, kind, err, time.Since(began))
			}
		}
		d.Repair()
	}
}

func TestPowerFailureTearsWritesAndUndoesRenames(t *testing.T) {
	d := mountDisk(t, t.TempDir())
	seen := map[string]bool{}
	for seed := range uint64(40) {
		f, old, next := openFile(t, d.path, "file"), openFile(t, d.path, "name"), openFile(t, d.path, "next")
		succeed(t, writeAt(f, "aa", 511), writeAt(old, "old", 0), writeAt(next, "new", 0))
		d.Sync()
		succeed(t, writeAt(f, "bb", 511), os.Rename(next.Name(), old.Name()), next.Sync())
		d.LosePower(seed)
		seen[readFile(f.Name())[511:]], seen[readFile(old.Name())] = true, true
	}
	succeed(t, Want("what was left", fmt.Sprint(seen), "map[aa:true ab:true ba:true bb:true new:true old:true]"))
}

func TestBrokenDiskReturnsErrors(t *testing.T) {
	d := mountDisk(t, t.TempDir())
	f := openFile(t, d.path, "file")
	succeed(t, writeAt(f, "old", 0))
	d.Sync()
	for fault, want := range map[DiskFault][2]error{
		DiskFails: {syscall.EIO, syscall.EIO}, DiskReadOnly: {syscall.EROFS, syscall.EROFS}, SyncsFail: {nil, syscall.EIO},
	} {
		d.Break(fault)
		succeed(t, Want(string(fault), [2]error{errors.Unwrap(writeAt(f, "new", 0)), errors.Unwrap(f.Sync())}, want))
	}
	d.Repair()
	d.Fill()
	succeed(t, f.Sync(), Want[error]("a write to a full disk", errors.Unwrap(writeAt(f, "more", 4096)), syscall.ENOSPC))
	d.Free()
	succeed(t, writeAt(f, "more", 4096))
	d.LosePower(0)
	succeed(t, Want("the content after a failed sync", readFile(f.Name()), "old"))
}

func TestHangingWriteEndsWithAKillOrARepair(t *testing.T) {
	d := mountDisk(t, t.TempDir())
	first, second := openFile(t, d.path, "first"), openFile(t, d.path, "second")
	d.Break(DiskHangs)
	killed, patient := startHangingWrite(t, first), startHangingWrite(t, second)
	succeed(t, killed.Process.Kill(), Want("the end", fmt.Sprint(killed.Wait()), "signal: killed"))
	d.Repair()
	succeed(t, patient.Wait(), Want("what was written", readFile(first.Name())+","+readFile(second.Name()), ",text\n"))
}

func TestKilledTestLeavesNoMountAndNoHangingProcess(t *testing.T) {
	const variable = "WASMATRIX_TEST_DISK"
	if dir := os.Getenv(variable); dir != "" {
		d := mountDisk(t, dir)
		f := openFile(t, d.path, "file")
		d.Break(DiskHangs)
		fmt.Fprintln(os.Stdout, "hangs")
		t.Fatal(writeAt(f, "text", 0))
	}
	dir := t.TempDir()
	test := exec.Command(os.Args[0], "-test.run", t.Name())
	test.Env, test.SysProcAttr = append(os.Environ(), variable+"="+dir, "TMPDIR="+dir), attributes()
	out, err := test.StdoutPipe()
	succeed(t, err, test.Start())
	if line, _ := bufio.NewReader(out).ReadString('\n'); line != "hangs\n" {
		succeed(t, test.Wait())
		t.Skip("this process can't mount a disk")
	}
	awaitWrite(t, test)
	succeed(t, test.Process.Kill(), Want("the end", fmt.Sprint(test.Wait()), "signal: killed"))
	Wait(t, "the unmount", time.Minute, func() error {
		return Want("mounts", strings.Count(readFile("/proc/self/mounts"), dir), 0)
	})
}

func mountDisk(t *testing.T, dir string) *Disk {
	t.Helper()
	d, err := NewDisk(t, filepath.Join(dir, "disk"), 1<<20)
	if err != nil {
		t.Skip(err)
	}
	return d
}

func startHangingWrite(t *testing.T, to *os.File) *exec.Cmd {
	t.Helper()
	cmd := exec.Command("echo", "text")
	cmd.Stdout = to
	succeed(t, cmd.Start())
	awaitWrite(t, cmd)
	return cmd
}

func awaitWrite(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	Wait(t, "a write that hangs", time.Minute, func() error {
		calls, err := ofThreads(cmd.Process.Pid, "syscall")
		for _, call := range calls {
			if strings.HasPrefix(call, fmt.Sprint(unix.SYS_WRITE, " ")) || strings.HasPrefix(call, fmt.Sprint(unix.SYS_PWRITE64, " ")) {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("the calls are %q", calls))
	})
}

func openFile(t *testing.T, dir, name string) *os.File {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_RDWR, 0o600)
	succeed(t, err)
	t.Cleanup(func() { _ = f.Close() }) // it fails after a power failure
	return f
}

func writeAt(f *os.File, text string, at int64) error {
	_, err := f.WriteAt([]byte(text), at)
	return err
}

// readFile returns the content of a file, or the error.
func readFile(path string) string {
	content, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return string(content)
}

func succeed(t *testing.T, results ...error) {
	t.Helper()
	if err := errors.Join(results...); err != nil {
		t.Fatal(err)
	}
}
