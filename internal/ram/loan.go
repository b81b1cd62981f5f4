package ram

import (
	"context"
	"io"
	"sync"
)

// Loan is a context whose work charges an account with [Borrow].
type Loan struct {
	context.Context //nolint:containedctx // it is one

	account *Account
	mu      sync.Mutex
	bytes   int64
}

type loanKey struct{}

// Lend returns a loan. What it has borrowed stays charged until [Loan.Keep] or [Account.Close].
func (a *Account) Lend(ctx context.Context) *Loan { return &Loan{Context: ctx, account: a} }

// Value implements [context.Context].
func (l *Loan) Value(key any) any {
	if _, ok := key.(loanKey); ok {
		return l
	}
	return l.Context.Value(key)
}

// Keep replaces what the loan has borrowed with the size of its result.
func (l *Loan) Keep(bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.account.Add(bytes - l.bytes)
	l.bytes = bytes
}

// Borrow is [Account.Take] for the [Loan] of a context. Without one, it does nothing.
func Borrow(ctx context.Context, bytes int64) error {
	l, ok := ctx.Value(loanKey{}).(*Loan)
	if !ok {
		return nil
	}
	if err := l.account.Take(ctx, bytes); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytes += bytes
	return nil
}

// Repay gives back what [Borrow] has charged.
func Repay(ctx context.Context, bytes int64) {
	if l, ok := ctx.Value(loanKey{}).(*Loan); ok {
		l.mu.Lock()
		defer l.mu.Unlock()
		bytes = min(bytes, l.bytes)
		l.bytes -= bytes
		l.account.Give(bytes)
	}
}

// Buffering is a reader whose caller keeps up to Most of the bytes in a buffer that grows. It
// borrows for that buffer as the bytes arrive.
type Buffering struct {
	Ctx  context.Context //nolint:containedctx // Read gets none
	From io.Reader
	Most int64

	borrowed int64
}

// Read implements [io.Reader].
func (b *Buffering) Read(p []byte) (int, error) {
	n, err := b.From.Read(p)
	more := min(2*int64(n), 2*b.Most-b.borrowed) // a buffer doubles when it is full
	if err := Borrow(b.Ctx, more); err != nil {
		return 0, err
	}
	b.borrowed += more
	return n, err
}

// Release repays what the reader has borrowed.
func (b *Buffering) Release() { Repay(b.Ctx, b.borrowed) }
