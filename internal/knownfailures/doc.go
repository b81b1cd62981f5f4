// Package knownfailures reads the lists of others' tests that fail with our stand-ins. Only tests
// import it.
//
// A list has one paragraph for each cause. Its first line begins with the kind of failure and gives
// the reason, which may go on in further lines. Indented lines follow with the names of the tests,
// separated by spaces:
//
//	# A line that begins with a hash is a comment.
//
//	missing: There are no extensions.
//	    TestLoadExtension TestVec*
//
//	result: A query runs to its end before its first row arrives.
//	    !TestEndlessQuery
//
// A star at the end of a name stands for any ending. An exclamation mark before a name marks a test
// that isn't run. A name with spaces stands in double quotes, as in Go, with both marks inside.
package knownfailures
