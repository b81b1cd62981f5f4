// Package memory provides the databases that a process opens as :memory:. They stay on its node,
// and each one ends with its last connection. Large ones continue in a temporary file.
package memory
