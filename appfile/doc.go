// Package appfile reads app files, and describes them with a JSON schema.
//
// The package knows the structure of the file, but not its settings: the caller lists them, and
// gets their values as text, in the form of command-line flags. YAML's guesses about types don't
// count, so 1.10, no and 8080:80 stay what they are. Variables are replaced in values after
// parsing, so their content can't change the structure.
package appfile
