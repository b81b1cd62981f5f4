//go:build all

package rig

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

// A storm (seed 984419013) never ended, because it repaired a disk while a compiler was exiting.
func TestDiskIsRepairedWhileAProcessExits(t *testing.T) {
	if err := CanSpoilDisks(t); err != nil {
		t.Skip(err)
	}
	// When its input ends, the main thread does, too. The other one remains.
	cmd := exec.Command("python3", "-c", "import ctypes, sys, threading, time\n"+
		"sys.stdin.read(); threading.Thread(target=time.sleep, args=[600]).start(); ctypes.CDLL(None).pthread_exit(0)")
	cmd.SysProcAttr = attributes()
	input, err := cmd.StdinPipe()
	if err = errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }() // Wait only says that it was killed
	disk, err := hangDisk(t, cmd.Process.Pid)
	if err = errors.Join(err, input.Close()); err != nil {
		t.Fatal(err)
	}
	Wait(t, "the main thread to end", time.Minute, func() error {
		all, err := ofThreads(cmd.Process.Pid, "status")
		ended := slices.ContainsFunc(all, func(status string) bool { return strings.Contains(status, "(zombie)") })
		return errors.Join(err, Want("ended", ended, true))
	})
	go disk.Repair()
	Wait(t, "strace to detach", time.Minute, func() error { return traced(cmd.Process.Pid, 0) })
}
