// Notices prints the licenses and notices of everything that the binary contains. `make notices`
// runs it, in the root of the repository, and releases include the result.
//
// It copies the files of the authors, and doesn't judge whether a license suits us.
package main
