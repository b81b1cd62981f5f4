package statuspage

import (
	"os"
	"os/exec"
	"runtime"
)

// hasDisplay reports whether a browser window can be opened.
func hasDisplay() bool {
	return runtime.GOOS == "darwin" || os.Getenv("DISPLAY") != "" || os.Getenv("WAYLAND_DISPLAY") != ""
}

// openBrowser opens a page in the user's browser. The browser keeps running when this process ends.
func openBrowser(page string) error {
	opener := "xdg-open"
	if runtime.GOOS == "darwin" {
		opener = "open"
	}
	cmd := exec.Command(opener, page) //nolint:gosec // a fixed program, and our own URL
	cmd.SysProcAttr = ownSession()    // Ctrl-C must not stop the browser
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() { _ = cmd.Wait() }() // in the background: xdg-open may run the browser itself
	return nil
}
