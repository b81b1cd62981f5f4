// Package abi declares the functions of docs/reference/guest-abi.md and reads their results, for
// the packages of the SDK.
package abi
