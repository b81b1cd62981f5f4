// Package spec converts the flags that describe instances into a [Request].
//
// [Flags] is the only list of these flags. `run`, `update` and `dev` have them, and they are also
// the settings of components in app files. A new flag needs a line in [FieldsOf] as well, so that
// an update changes it.
//
// The package makes no calls, and reads no modules. Package upload adds the hashes to a request,
// and package launch starts it.
package spec
