package network

import "os"

// SetPort sets the variable PORT unless the instance has it. Many servers need it.
func SetPort() {
	if os.Getenv("PORT") == "" {
		_ = os.Setenv("PORT", "8080") // fails only for invalid names
	}
}

// The ranks of ports. The server with the lowest one gets the requests.
const (
	Chosen = iota // by PORT
	Other
	Profiler // where programs serve net/http/pprof by convention
)

// Rank returns the rank of a port.
func Rank(port string) int {
	switch port {
	case os.Getenv("PORT"):
		return Chosen
	case "6060":
		return Profiler
	}
	return Other
}
