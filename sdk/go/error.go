package wasmatrix

import "github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"

// Status is the kind of a failure. docs/reference/guest-abi.md lists the numbers.
type Status = abi.Status

// Error is a failed call.
type Error = abi.Error

// Errors for comparison with errors.Is.
var (
	ErrInvalidRequest   = abi.ErrInvalidRequest   // invalid arguments
	ErrUnknownGrant     = abi.ErrUnknownGrant     // this instance has no grant of this capability
	ErrPermissionDenied = abi.ErrPermissionDenied // the grant doesn't allow this
	ErrUnavailable      = abi.ErrUnavailable      // the provider is not available
	ErrTimeout          = abi.ErrTimeout          // no answer in time; a write may have been carried out
	ErrNotFound         = abi.ErrNotFound         // the key doesn't exist
	ErrConflict         = abi.ErrConflict         // the key is at another revision, or another transaction is in the way
	ErrExhausted        = abi.ErrExhausted        // a limit was exceeded
	ErrInternal         = abi.ErrInternal         // a fault of the provider or its node
)
