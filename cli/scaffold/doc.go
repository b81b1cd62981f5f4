// Package scaffold creates new apps from the templates of `wasmatrix init`.
//
// A template consists of directories in _templates, which the binary embeds. The go command ignores
// that directory because of its underscore. Files are copied as they are, with two exceptions: the
// app's name replaces {{app}}, and the suffix .embed is removed. A file go.mod needs that suffix,
// or its directory could not be embedded.
//
// For an existing project, [Adopt] writes the app file: for Go from the source, the Dockerfile and
// the Makefile, and for Node.js from the scripts of package.json. Both get the variables of .env,
// and commands that copy their data.
//
// The package builds nothing. The tests in e2e create, test, run and deploy each template.
package scaffold
