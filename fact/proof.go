package fact

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	signatureBytes = 16
	// adoptedBytes is how much of a signature the list of adopted instances has. A node can only
	// guess by asking the leader.
	adoptedBytes = 8
)

// Signer makes and checks the proofs that a leader has sent an instance to a node. Journals keep
// proofs for years, so what is signed must never change.
type Signer struct {
	key     []byte
	adopted map[string]bool
}

// NewSigner returns the signer of the cluster whose authority has this key. It also accepts the
// instances in a list from [Signer.Adopt].
func NewSigner(authorityKey, adopted []byte) *Signer {
	derive := hmac.New(sha256.New, authorityKey)
	derive.Write([]byte("wasmatrix proofs of instances"))
	s := &Signer{key: derive.Sum(nil), adopted: map[string]bool{}}
	for ; len(adopted) >= adoptedBytes; adopted = adopted[adoptedBytes:] {
		s.adopted[string(adopted[:adoptedBytes])] = true
	}
	return s
}

// Sign returns the proof for the id, node, generation, spec and grants of a record.
func (s *Signer) Sign(i *pb.Instance) *pb.Proof {
	return &pb.Proof{Signature: s.signature(i, i.GetNodeId(), i.GetGeneration()), GrantsSignature: s.grantsSignature(i)}
}

// Proves reports whether a leader has signed or adopted a record. For an instance without a node,
// that is the record on its last node.
func (s *Signer) Proves(i *pb.Instance) bool {
	if i.GetNodeId() == "" {
		return s.accepts(i, i.GetProof().GetLostNodeId(), i.GetProof().GetLostGeneration()) || s.accepts(i, "", 0)
	}
	return s.accepts(i, i.GetNodeId(), i.GetGeneration())
}

func (s *Signer) accepts(i *pb.Instance, nodeID string, generation uint64) bool {
	return s.matches(s.signature(i, nodeID, generation), i.GetProof().GetSignature())
}

func (s *Signer) matches(want, got []byte) bool {
	return want != nil && (hmac.Equal(want, got) || s.adopted[string(want[:adoptedBytes])])
}

// ProvesGrants reports whether a record has the grants of its spec, or grants that a leader has
// signed or adopted. Fewer permissions need a proof, too, because some restrict others.
func (s *Signer) ProvesGrants(i *pb.Instance) bool {
	return SameGrants(i.GetGrants(), i.GetSpec().GetGrants()) || s.matches(s.grantsSignature(i), i.GetProof().GetGrantsSignature())
}

// Adopt returns a list of the live instances that lack a proof, for [NewSigner].
func (s *Signer) Adopt(records []*pb.Instance) (list []byte) {
	for _, i := range records {
		generation := i.GetGeneration()
		switch {
		case !Live(i.GetStatus()):
			continue
		case i.GetNodeId() == "": // another voter's record of it may lack the proof, and its generation may still rise
			generation = 0
		case s.Proves(i):
			continue
		}
		if signature := s.signature(i, i.GetNodeId(), generation); signature != nil {
			list = append(list, signature[:adoptedBytes]...)
		}
	}
	return list
}

// AdoptGrants is like [Signer.Adopt], for the records whose grants lack a proof.
func (s *Signer) AdoptGrants(records []*pb.Instance) (list []byte) {
	for _, i := range records {
		if signature := s.grantsSignature(i); signature != nil && !s.ProvesGrants(i) {
			list = append(list, signature[:adoptedBytes]...)
		}
	}
	return list
}

// grantsSignature returns nil for the grants of the spec. It holds on any node, and its generation
// keeps it apart from the signatures of records.
func (s *Signer) grantsSignature(i *pb.Instance) []byte {
	if i.GetSpec() == nil || SameGrants(i.GetGrants(), i.GetSpec().GetGrants()) {
		return nil
	}
	granted := &pb.Instance{InstanceId: i.GetInstanceId(), Spec: proto.CloneOf(i.GetSpec())}
	granted.Spec.Grants = i.GetGrants()
	return s.signature(granted, "", math.MaxUint64)
}

// signature returns nil if the spec can't be encoded, and so can't be sent to a node either.
func (s *Signer) signature(i *pb.Instance, nodeID string, generation uint64) []byte {
	signed := binary.BigEndian.AppendUint64(nil, generation)
	for _, id := range []string{i.GetInstanceId(), nodeID} {
		signed = append(binary.BigEndian.AppendUint64(signed, uint64(len(id))), id...)
	}
	signed, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(signed, i.GetSpec())
	if err != nil {
		return nil
	}
	mac := hmac.New(sha256.New, s.key)
	mac.Write(signed)
	return mac.Sum(nil)[:signatureBytes]
}

// OrphanedProof returns the proof that an instance has after its node was lost. It names the node
// and the generation of the record, whatever the node has put there.
func OrphanedProof(i *pb.Instance) *pb.Proof {
	return &pb.Proof{
		Signature: i.GetProof().GetSignature(), GrantsSignature: i.GetProof().GetGrantsSignature(),
		LostNodeId: i.GetNodeId(), LostGeneration: i.GetGeneration(),
	}
}

// SameGrants reports whether two lists have equal grants in the same order.
func SameGrants(a, b []*pb.Grant) bool {
	return slices.EqualFunc(a, b, func(a, b *pb.Grant) bool { return proto.Equal(a, b) })
}
