//go:build !linux

package main

import "log"

func main() { log.Fatal("simulated disks need Linux") }
