package sqlite3

// SQLite's result codes.
const (
	ErrError ErrNo = iota + 1
	ErrInternal
	ErrPerm
	ErrAbort
	ErrBusy
	ErrLocked
	ErrNomem
	ErrReadonly
	ErrInterrupt
	ErrIoErr
	ErrCorrupt
	ErrNotFound
	ErrFull
	ErrCantOpen
	ErrProtocol
	ErrEmpty
	ErrSchema
	ErrTooBig
	ErrConstraint
	ErrMismatch
	ErrMisuse
	ErrNoLFS
	ErrAuth
	ErrFormat
	ErrRange
	ErrNotADB
)

// The extended codes of ErrConstraint.
const (
	ErrConstraintCheck = ErrNoExtended(ErrConstraint) | (iota+1)<<8
	ErrConstraintCommitHook
	ErrConstraintForeignKey
	ErrConstraintFunction
	ErrConstraintNotNull
	ErrConstraintPrimaryKey
	ErrConstraintTrigger
	ErrConstraintUnique
	ErrConstraintVTab
	ErrConstraintRowID
)

// The extended codes of ErrBusy.
const (
	ErrBusyRecovery = ErrNoExtended(ErrBusy) | (iota+1)<<8
	ErrBusySnapshot
)
