//go:build !linux

package main

func sqlFollowers(b *bench) { b.Fatalf("delaying the network needs Linux") }

func distance(b *bench) { b.Fatalf("simulating rented hosts needs Linux") }

func rentedHosts(b *bench) { b.Fatalf("simulating rented hosts needs Linux") }

func badDeploys(b *bench) { b.Fatalf("simulating rented hosts needs Linux") }

func outages(b *bench) { b.Fatalf("simulating rented hosts needs Linux") }

func wasiLosesPower(b *bench) { b.Fatalf("simulating rented hosts needs Linux") }

func interruptions(b *bench) { b.Fatalf("simulating rented hosts needs Linux") }

func oneConnection(b *bench) { b.Fatalf("simulating rented hosts needs Linux") }
