package feature

import (
	"slices"
	"strings"
)

// The features that the previous release lacks. Released versions read their names, so a name never
// changes.
var (
	EarlierSecrets = declare("earlier-secrets", "earlier values of secrets")
	Copies         = declare("copies", "copies of a process with data, and commands beside it")
	FileLocks      = declare("file-locks", "the file locks of Go programs that this version builds")
	StopSignals    = declare("stop-signals", "stop signals and timeouts")
	Trials         = declare("trials", "trials")
	// A leader without it would answer a repeated call with only the last of its results.
	EarlierResults = guardingData(declare("earlier-results", "remembering each result of a call"))
)

// declared begins with the names that 0.7 asks for. It takes a node without them for an old one: it
// places few instances there, and stops asking for proofs if the node votes.
var declared = strings.Fields(`
	alerts app-data backups blob-contents-in-s3 database-file dependencies dns-records early-commits exact-routes exec
	grant-proofs http-max-body logbook measured-memory objects one-sync plain-variables previews private-subjects processes
	projects proofs reach release-steps restores route-rules s3-history-limit scale schedule secrets small-blobs spin
	start-timeout static thin-history unless-exists wasi-processes workers writable-files`)

func declare(name, text string) Feature {
	declared = append(declared, name)
	return Feature{Name: name, Text: text}
}

func guardingData(f Feature) Feature {
	f.guardsData = true
	return f
}

// Names returns what a node of this version registers.
func Names() []string { return slices.Sorted(slices.Values(declared)) }
