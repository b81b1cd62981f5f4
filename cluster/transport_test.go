package cluster

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func FuzzGossipPacket(f *testing.F) {
	ping := encoded(f, pingType, map[string]any{"SeqNo": 1})
	f.Add(ping)
	f.Add(compound(ping, ping))
	f.Add(compound(ping, compressed(f, ping)))
	f.Add(append([]byte{checksumType, 0, 0, 0, 0}, ping...))
	f.Fuzz(func(t *testing.T, packet []byte) {
		if !isExpected(packet) {
			return
		}
		for _, hidden := range [][]byte{compressed(t, packet), compound(packet, compressed(t, packet)), compound(compound(packet))} {
			if isExpected(hidden) {
				t.Errorf("%x is accepted, which contains another message", hidden)
			}
		}
	})
}

func FuzzGossipStream(f *testing.F) {
	f.Add(encoded(f, pingType, map[string]any{"SeqNo": 1}))
	f.Add(encoded(f, pushPullType, map[string]any{"Nodes": 0, "UserStateLen": 0, "Join": true}))
	two := encoded(f, pushPullType, map[string]any{"Nodes": 2, "UserStateLen": 0, "Join": true})
	f.Add(append(two, make([]byte, 2*leastNode)...))
	f.Fuzz(func(t *testing.T, sent []byte) {
		r, err := checkStream(bytes.NewReader(sent))
		if err != nil {
			return
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("%x was accepted and read as %x, %v", sent, got, err)
		}
	})
}

// Strangers choose the bytes that are decrypted.
func FuzzSealedPacket(f *testing.F) {
	authority, err := identity.NewAuthority()
	if err != nil {
		f.Fatal(err)
	}
	id, err := authority.Admit(identity.Node{ID: "n", Role: identity.Voter}, time.Now())
	if err != nil {
		f.Fatal(err)
	}
	s := &security{identity: identity.NewKeeper(id)}
	f.Add([]byte{})
	f.Add(encoded(f, pingType, map[string]any{"SeqNo": 1}))
	f.Add(make([]byte, 100))
	f.Fuzz(func(t *testing.T, packet []byte) {
		if plain, err := s.open(packet); err == nil {
			t.Errorf("%x was accepted as %x", packet, plain)
		}
		sealed, err := s.seal(packet)
		if err != nil {
			t.Fatal(err)
		}
		if plain, err := s.open(sealed); err != nil || !bytes.Equal(plain, packet) {
			t.Errorf("%x became %x, %v", packet, plain, err)
		}
	})
}
