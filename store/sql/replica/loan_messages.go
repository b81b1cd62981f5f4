package replica

import (
	"errors"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func (k key) loanMessage(kind pb.LoanMessage_Kind, id uint64) *pb.LoanMessage {
	return &pb.LoanMessage{Kind: kind, Id: id, ProviderId: k.provider, Name: k.name}
}

func answerTo(ask *pb.LoanMessage) *pb.LoanMessage {
	return &pb.LoanMessage{Kind: ask.GetKind(), Number: ask.GetNumber()}
}

// aboutLoan wraps a message for a line.
func aboutLoan(m *pb.LoanMessage) *pb.LeaseMessage {
	return &pb.LeaseMessage{Kind: pb.LeaseMessage_KIND_ASK, Loan: m}
}

func fenceOf(m *pb.LoanMessage) Fence { return Fence{m.GetFenceDatabase(), m.GetFenceWriter()} }

// loanError says why a statement must move to the leader. It counts as [ErrAgain].
type loanError string

func (e loanError) Error() string      { return string(e) }
func (loanError) Is(target error) bool { return target == ErrAgain }

// noLoan is like [again], for a leader that may well be available.
func noLoan(why error) error {
	return capability.Errorf(capability.Unavailable, "%w", loanError(why.Error()))
}

var errLoanOver = noLoan(errors.New("the leader has taken back the writer's turn"))

func failureOf(err error) *pb.SQLFailure {
	if err == nil {
		return nil
	}
	e := capability.FromError(err)
	stopped := e.Status == capability.Interrupted // not the guest, but the leader
	return &pb.SQLFailure{Status: int32(e.Status), Message: []byte(e.Message), Again: isAgain(err) || stopped}
}

func errorOf(f *pb.SQLFailure) error {
	switch {
	case f == nil:
		return nil
	case f.GetAgain():
		return noLoan(loanError(f.GetMessage()))
	}
	return capability.Errorf(capability.Status(f.GetStatus()), "%s", f.GetMessage())
}
