// Package scaffold creates new apps from the templates of `wasmatrix init`.
//
// A template consists of directories in _templates, which the binary embeds. The go command ignores
// that directory because of its underscore. Files are copied as they are, with two exceptions: the
// app's name replaces {{app}}, and the suffix .embed is removed. A file go.mod needs that suffix,
// or its directory could not be embedded.
//
// For an existing project, [Adopt] writes the app file. Packages dockerfile and compose work out
// the project's image. One translation turns its steps (builds.go), its files and variables
// (image.go) and its Compose service (compose.go, private.go) into settings. The code for Go and
// for Node.js only finds the programs in the image's commands. A project without a Dockerfile gets
// an assumed image, in which its Makefile or its start script runs. All get their secrets from env
// files, and commands that copy their data.
//
// The package builds nothing. The tests in e2e create, test, run and deploy each template.
package scaffold
