//go:build !linux

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "simulated disks need Linux")
	os.Exit(1) //nolint:forbidigo // this is main
}
