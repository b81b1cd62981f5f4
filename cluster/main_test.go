package cluster

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

// Most of these tests wait for gossip and elections, which use real sockets and so real time. Run
// more of them in parallel than there are processors.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "6"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}
