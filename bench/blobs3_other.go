//go:build !linux

package main

func beyondDisks(b *bench) { b.Fatalf("simulating small disks needs Linux") }
