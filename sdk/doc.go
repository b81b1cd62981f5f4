// Package sdk holds the source of the SDK for Go, so that the command line can build programs with
// it that don't import it. The SDKs themselves are in the directories below.
package sdk
