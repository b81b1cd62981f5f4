// Command archive has a volume, and waits.
package main

import "time"

func main() { time.Sleep(24 * time.Hour) }
