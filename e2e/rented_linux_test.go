//go:build all

package e2e

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func rentedNode(t *testing.T) (*rig.Node, *rig.Network) {
	t.Helper()
	c, network, err := product.FormRented(t, 1)
	if err != nil {
		t.Skip(err)
	}
	return c.Any(), network
}

// The rig answers sysinfo. If nodes looked elsewhere, they would plan with the machine's memory.
func TestRestartedNodeFindsTheMemoryOfItsRentedHost(t *testing.T) {
	t.Parallel()
	n, _ := rentedNode(t)
	n.Kill()
	n.Restart()
	rig.WaitReady(t, n)
	var members []struct {
		Memory uint64 `json:"max_memory_bytes"`
	}
	if n.JSON(&members, "members"); members[0].Memory < rig.RentedMemory/2 || members[0].Memory > rig.RentedMemory {
		t.Errorf("the node plans with %d MiB", members[0].Memory>>20)
	}
	if code := n.Leave(time.Minute); code != 0 {
		t.Errorf("the node has left with the exit code %d", code)
	}
}

func TestModuleIsPushedOverASlowUplink(t *testing.T) {
	t.Parallel()
	n, network := rentedNode(t)
	uplink := rig.Weather{Delay: 5 * time.Millisecond, Rate: 2 * rig.Mbit}
	section := make([]byte, uplink.Rate/8) // takes a second, and can't be compressed
	_, _ = rand.Read(section[1:])          // never fails; the first byte is an empty name
	code, err := os.ReadFile(actor(t))
	module := filepath.Join(t.TempDir(), "padded.wasm")
	code = slices.Concat(code, binary.AppendUvarint([]byte{0}, uint64(len(section))), section)
	if err = errors.Join(err, os.WriteFile(module, code, 0o600)); err != nil {
		t.Fatal(err)
	}
	token, err := n.Token("admin")
	if err != nil {
		t.Fatal(err)
	}
	laptop := network.Client(uplink)
	began := time.Now()
	if err := n.CLIFrom(laptop, token.Reveal(), "module", "push", "--timeout", "2m", module).Err(); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took < time.Second {
		t.Errorf("%d bytes took only %s with %+v", len(code), took, uplink)
	}
}
