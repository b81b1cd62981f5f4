package files

// Error is why an operation failed. WASI has an error code for each.
type Error string

func (e Error) Error() string { return string(e) }

// The errors that operations return.
const (
	ErrNotExist     Error = "no such file or directory"
	ErrExist        Error = "it already exists"
	ErrNotDirectory Error = "not a directory"
	ErrIsDirectory  Error = "is a directory"
	ErrNotEmpty     Error = "directory not empty"
	ErrLoop         Error = "too many symbolic links"
	ErrNameTooLong  Error = "name too long"
	ErrNotUTF8      Error = "name is not UTF-8"
	ErrInvalid      Error = "invalid argument"
	ErrNotPermitted Error = "not permitted" // for example, a path that leaves the directory
	ErrTooLarge     Error = "file too large"
	ErrNoSpace      Error = "no space left: the guest has reached its --scratch or --volume-size limit, or the node's disk is full"
	ErrTooManyOpen  Error = "too many open files"
	ErrBusy         Error = "the file is in use"
	ErrReadOnly     Error = "the file is read-only"
	ErrOtherDevice  Error = "one path is in the volume, and the other is not"
	ErrPlainFile    Error = "a plain file hides the app's database at this path; rename or remove the file"
	ErrNotDatabase  Error = "file is not a database"
	ErrLocked       Error = "another descriptor or process has locked the file"
	ErrTooManyLocks Error = "too many locks"
	ErrIO           Error = "input/output error of the node"
)
